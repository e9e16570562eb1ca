using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Backups;
using Trireme.Primitives;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Backups;

public sealed class QuiescerTests : IDisposable
{
    private const string Pre = "pre.hook.backup.velero.io/";

    private readonly TempDirectory _directory = new();
    private readonly FakeTimeProvider _time = new();

    public QuiescerTests()
    {
        Directory.CreateDirectory(_directory["pod"]);
        File.WriteAllText(_directory["pod/cgroup.events"], "frozen 1");
    }

    private string State => File.ReadAllText(_directory["pod/cgroup.freeze"]);

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_freeze_ends_by_itself_and_the_backup_learns_that()
    {
        var freezer = NewFreezer();
        await freezer.FreezeAsync(
            "",
            ["/pod"],
            TimeSpan.FromSeconds(3),
            () => { },
            TestContext.Current.CancellationToken
        );
        Assert.Equal("1", State);

        _time.Advance(TimeSpan.FromSeconds(3));

        Assert.Equal("0", State);
        Assert.False(freezer.Thaw(""));
    }

    [Fact]
    public async Task The_next_kubelet_thaws_what_a_killed_one_had_frozen()
    {
        await NewFreezer()
            .FreezeAsync("", ["/pod"], TimeSpan.FromMinutes(1), () => { }, TestContext.Current.CancellationToken);

        NewFreezer();

        Assert.Equal("0", State);
    }

    [Theory]
    [InlineData("timeout", "300", "with a unit")]
    [InlineData("command", "[\"sync\", 1]", "JSON array of strings")]
    [InlineData("command", "[sync", "JSON array of strings")]
    public void An_invalid_hook_is_an_error_and_not_a_guess(string key, string value, string reason)
    {
        var error = Assert.Throws<ConfigurationException>(() => BackupHook.Of(PodWith(key, value), BackupHook.Pre));

        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
    }

    // A local volume shares its file system with the whole node.
    [Fact]
    public void A_hook_that_freezes_the_file_system_is_not_run() =>
        Assert.False(BackupHook.IsDeclaredBy(PodWith("command", """["/sbin/fsfreeze", "--freeze", "/data"]""")));

    private static Pod PodWith(string key, string value) =>
        new()
        {
            Metadata = new()
            {
                Annotations = new() { [Pre + "command"] = "sync", [Pre + key] = value },
            },
        };

    private PodFreezer NewFreezer() =>
        new(new(_directory.Path, IsUnified: true, ""), new CheckpointStore(_directory["notes"]), _time);
}
