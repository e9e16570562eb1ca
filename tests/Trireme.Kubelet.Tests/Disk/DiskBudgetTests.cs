using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api;
using Trireme.Kubelet.Disk;
using Trireme.Kubelet.Images;
using Trireme.Kubelet.Logs;
using Trireme.TestKit;
using Trireme.TestKit.Cri;

namespace Trireme.Kubelet.Tests.Disk;

/// <summary>On a disk of 1,000 bytes, copies leave 200 free, backups 162, the trash 150, and pods 100.</summary>
public sealed class DiskBudgetTests : IDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly FakeTimeProvider _time = new(Pods.Noon);
    private readonly DiskBudget _budget;
    private Func<long> _free = () => 180;
    private long _freed;

    public DiskBudgetTests() =>
        _budget = new(new KubeletOptions { NodeName = "a" }) { SpaceOf = _ => (1000, _free() + _freed) };

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void A_more_important_use_may_fill_the_disk_further()
    {
        _free = () => 300;
        DiskUse[] uses = [DiskUse.ImageCopies, DiskUse.Backups, DiskUse.Trash, DiskUse.Workloads];

        Assert.Equal([100, 138, 150, 200], uses.Select(use => _budget.SpareBytes(use, _directory.Path)));
    }

    [Fact]
    public void Copies_and_backups_do_not_write_into_the_space_of_scratch_files()
    {
        var budget = new DiskBudget(new() { NodeName = "a" })
        {
            SpaceOf = _ => (1000, 100),
            SpaceWithoutScratchOf = _ => (1000, 300),
        };
        DiskUse[] uses = [DiskUse.ImageCopies, DiskUse.Backups, DiskUse.Trash, DiskUse.Workloads];

        Assert.Equal([-100, -62, 150, 200], uses.Select(use => budget.SpareBytes(use, _directory.Path)));
    }

    [Fact]
    public async Task Earlier_uses_give_way_in_order_and_only_as_far_as_needed()
    {
        var (images, copies, trash) = (
            Hold(DiskUse.UnusedImages, 40),
            Hold(DiskUse.ImageCopies, 40),
            Hold(DiskUse.Trash, 500)
        );

        Assert.Equal(98, await _budget.ObtainableBytesAsync(DiskUse.Backups, _directory.Path, Token));
        Assert.Equal(81, await MakeRoomAsync(DiskUse.Backups, 80));
        Assert.Equal([0, 17, 500], new[] { images.Bytes, copies.Bytes, trash.Bytes });
    }

    [Fact]
    public async Task Nothing_is_deleted_for_a_request_that_cannot_fit_or_on_another_disk()
    {
        var images = Hold(DiskUse.UnusedImages, 40);
        var elsewhere = Hold(DiskUse.ImageCopies, 900, directory: "/proc");

        Assert.Equal(18, await MakeRoomAsync(DiskUse.Backups, 80));
        Assert.Equal((40, 900), (images.Bytes, elsewhere.Bytes));
    }

    [Fact]
    public async Task A_claim_is_not_granted_the_space_that_images_only_seem_to_hold()
    {
        var images = Hold(DiskUse.UnusedImages, 20);
        var trash = Hold(DiskUse.Trash, 50);
        images.SharedBytes = 500;

        Assert.Equal(650, await _budget.ConfirmRoomAsync(DiskUse.Workloads, _directory.Path, 900, Token));
        Assert.Equal(140, await _budget.ConfirmRoomAsync(DiskUse.Workloads, _directory.Path, 140, Token));
        Assert.Equal(150, await _budget.ConfirmRoomAsync(DiskUse.Workloads, _directory.Path, 300, Token));
        Assert.Equal(50, trash.Bytes);
    }

    [Theory]
    [InlineData(140, true, true)]
    [InlineData(140, false, false)]
    [InlineData(120, true, false)]
    public async Task The_trash_outlasts_a_silent_runtime_unless_evictions_are_near(
        long free,
        bool isSilent,
        bool stays
    )
    {
        _free = () => free;
        Hold(DiskUse.UnusedImages, 0).IsFailing = isSilent;

        Assert.Equal(stays, await _budget.CanKeepTrashAsync(_directory.Path, isRecent: false, Token));
    }

    [Theory]
    [InlineData(113, true)]
    [InlineData(112, false)]
    public async Task A_volume_that_was_just_deleted_stays_until_evictions_are_imminent(long free, bool stays)
    {
        _free = () => free;

        Assert.Equal(stays, await _budget.CanKeepTrashAsync(_directory.Path, isRecent: true, Token));
    }

    [Fact]
    public async Task Images_stay_if_no_copy_could()
    {
        _free = () => 160;
        var images = Hold(DiskUse.UnusedImages, 20);
        Hold(DiskUse.ImageCopies, 10);

        await MakeRoomAsync(DiskUse.ImageCopies, 0);

        Assert.Equal(20, images.Bytes);
    }

    [Theory]
    [InlineData(70, "0.log 0.log.20260102-000000")]
    [InlineData(10, "0.log 0.log.20260101-000000 0.log.20260102-000000")]
    public async Task Rotated_logs_go_oldest_first_and_only_if_that_prevents_an_eviction(long free, string kept)
    {
        var logs = Directory.CreateDirectory(_directory["default_web_1/main"]);
        string[] names = ["0.log.20260101-000000", "0.log.20260102-000000", "0.log"];
        foreach (var (index, name) in names.Index())
        {
            File.WriteAllBytes(Path.Combine(logs.FullName, name), new byte[40]);
            File.SetLastWriteTimeUtc(Path.Combine(logs.FullName, name), Pods.Noon.UtcDateTime.AddDays(index));
        }

        _free = () => free + 120 - logs.GetFiles().Sum(file => file.Length);
        _budget.Register(DiskUse.RotatedLogs, new RotatedLogs(_directory.Path, NullLogger.Instance));

        await MakeRoomAsync(DiskUse.Trash, 0);
        Assert.Equal(3, logs.GetFiles().Length);

        await MakeRoomAsync(DiskUse.Workloads, 0);
        Assert.Equal(kept, string.Join(' ', logs.GetFiles().Select(file => file.Name).Order(StringComparer.Ordinal)));
    }

    [Fact]
    public async Task Pulled_images_make_room_for_copies_and_imported_ones_stay()
    {
        var cri = new FakeCri(_time) { ImagePlace = _directory.Path };
        string[] names = ["imported", "first", "second"];
        Array.ForEach(names, cri.AddImage);
        foreach (var image in await cri.ListImagesAsync(Token))
        {
            image.Size = 30;
            image.RepoDigests.AddRange(image.RepoTags.Where(tag => tag != "imported").Select(tag => $"{tag}@sha256:1"));
        }

        var collector = new ImageGarbageCollector(cri, 1, 1, _time, NullLogger<ImageGarbageCollector>.Instance);
        _budget.Register(DiskUse.UnusedImages, collector);
        Assert.Equal(0, (await collector.MeasureAsync(Token)).Bytes);
        _time.Advance(TimeSpan.FromMinutes(3));
        Assert.Equal(140, await _budget.ObtainableBytesAsync(DiskUse.Workloads, _directory.Path, Token));

        await MakeRoomAsync(DiskUse.ImageCopies, 0);

        Assert.Equal(["imported"], (await cri.ListImagesAsync(Token)).SelectMany(image => image.RepoTags));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Growth_is_reported_unless_it_can_be_deleted(bool isImages)
    {
        var images = Hold(DiskUse.UnusedImages, 0);
        NodeProblem? reported = null;
        var forecast = new DiskForecast(_budget, _directory.Path, problem => reported = problem, _time);
        for (var hour = 0; hour < 48; hour++)
        {
            var grown = 4 * hour;
            (_free, images.Bytes) = (() => 500 - grown, isImages ? grown : 0);
            await forecast.CheckAsync(Token);
            _time.Advance(TimeSpan.FromHours(1));
        }

        Assert.Equal(isImages ? null : NodeProblems.DiskFilling, reported?.Type);
    }

    private Task<long> MakeRoomAsync(DiskUse use, long bytes) =>
        _budget.MakeRoomAsync(use, _directory.Path, bytes, Token);

    private Holder Hold(DiskUse use, long bytes, string? directory = null)
    {
        var holder = new Holder(directory ?? _directory.Path, () => _freed++) { Bytes = bytes };
        _budget.Register(use, holder);
        return holder;
    }

    private sealed class Holder(string directory, Action freeByte) : IReclaimable
    {
        public long Bytes { get; set; }

        public long SharedBytes { get; set; }

        public bool IsFailing { get; set; }

        public Task<ReclaimableSpace> MeasureAsync(CancellationToken cancellationToken) =>
            IsFailing
                ? throw new IOException("no answer")
                : Task.FromResult(new ReclaimableSpace(directory, Bytes + SharedBytes));

        public Task FreeAsync(Func<bool> isEnough, CancellationToken cancellationToken)
        {
            for (; Bytes > 0 && !isEnough(); Bytes--)
            {
                freeByte();
            }

            return Task.CompletedTask;
        }
    }
}
