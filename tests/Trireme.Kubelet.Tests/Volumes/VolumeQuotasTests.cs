using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client.Events;
using Trireme.Component.Resources;
using Trireme.Kubelet.Disk;
using Trireme.Kubelet.Os;
using Trireme.Kubelet.Volumes.Local;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Volumes;

/// <summary>The policy, on real files with modelled quotas. The system test kernel-limits has real ones.</summary>
public sealed class VolumeQuotasTests : IProjectQuotas, IEventRecorder, IDisposable
{
    private const long Size = 1 << 20;

    private readonly TempDirectory _directory = new();
    private readonly Dictionary<ulong, FileProject> _projects = [];
    private readonly Dictionary<uint, long> _limits = [];
    private readonly List<string> _events = [];
    private readonly VolumeQuotas _quotas;
    private readonly KubeletPaths _paths;
    private readonly string _path;
    private long _used;
    private (ulong Inode, Exception Error) _failing;

    public VolumeQuotasTests()
    {
        _quotas = new(this, this);
        _paths = new(_directory["kubelet"], _directory["logs"]);
        _path = Directory.CreateDirectory(Path.Combine(_paths.LocalVolumes, "volume")).FullName;
    }

    public bool AreEnforced { get; private set; } = true;

    private long Limit => _limits.GetValueOrDefault(ProjectOf(_path));

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void A_new_volume_is_limited_and_never_lowered()
    {
        _quotas.Adopt(Volume(null));
        Assert.Equal(Size, Limit);

        _quotas.Raise(_path, 3 * Size);
        _quotas.Raise(_path, 2 * Size);
        Apply(null, isUnused: true);
        Assert.Equal(3 * Size, Limit);

        _quotas.Forget(_path);
        Assert.Equal(0, Limit);
    }

    [Fact]
    public void An_older_volume_is_limited_only_on_request_and_while_no_pod_uses_it()
    {
        var files = Fill();
        _quotas.Adopt(Volume(null));
        Apply(null, isUnused: true);
        Apply("true", isUnused: false);
        Apply("true", isUnused: false);
        Assert.Empty(_projects);
        Assert.Contains("it is in use", Assert.Single(_events), StringComparison.Ordinal);

        Apply("true", isUnused: true);

        Assert.Equal(Size, Limit);
        Assert.All(files, file => Assert.Equal(ProjectOf(_path), ProjectOf(file)));
        Assert.Equal(0u, ProjectOf(_directory["outside"]));
        Assert.Equal(_directory["outside"], new FileInfo(Path.Combine(_path, "a", "link")).LinkTarget);
        Assert.Equal(2, Directory.GetFileSystemEntries(Path.Combine(_path, "a")).Length);
    }

    [Fact]
    public void A_limit_is_lifted_at_once_but_files_keep_their_project_while_in_use()
    {
        var files = Fill();
        Apply("true", isUnused: true);

        Apply("false", isUnused: false);
        Assert.Equal(0, Limit);
        Assert.DoesNotContain(0u, files.Select(ProjectOf));

        Apply("false", isUnused: true);
        Assert.All(files, file => Assert.Equal(0u, ProjectOf(file)));
    }

    [Fact]
    public void A_volume_that_exceeds_its_claim_is_limited_only_once_it_fits()
    {
        _used = 2 * Size;
        Apply("true", isUnused: true);
        Assert.Empty(_limits);
        Assert.Contains("already holds more than 1Mi", Assert.Single(_events), StringComparison.Ordinal);

        _used = 0;
        Apply("true", isUnused: false);
        Assert.Equal(Size, Limit);
    }

    [Fact]
    public void A_limit_that_the_kernel_no_longer_enforces_is_reported()
    {
        _quotas.Adopt(Volume(null));
        AreEnforced = false;

        Apply(null, isUnused: true);

        Assert.Contains("not mounted with project quotas", _events[^1], StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("true")]
    [InlineData("false")]
    public async Task A_change_that_was_interrupted_is_undone_before_a_pod_starts_also_without_the_api(string wish)
    {
        var files = Fill();
        Apply(wish == "true" ? null : "true", isUnused: true);
        _failing = (InodeOf(files[^1]), new OperationCanceledException());
        Assert.Throws<OperationCanceledException>(() => Apply(wish, isUnused: true));
        _failing = default;

        await MountAsync(null);

        Assert.All(files, file => Assert.Equal(0u, ProjectOf(file)));
    }

    [Theory]
    [InlineData("3Mi", 3 * Size)]
    [InlineData("1Ti", Size)]
    public async Task An_expansion_that_fits_is_in_force_when_the_next_pod_starts(string size, long limit)
    {
        var volume = Volume(null);
        _quotas.Adopt(volume);
        volume.Spec!.Capacity!["storage"] = size;

        await MountAsync(volume);

        Assert.Equal(limit, Limit);
    }

    [Fact]
    public void A_file_that_cannot_be_changed_leaves_no_half_converted_volume()
    {
        var files = Fill();
        _failing = (InodeOf(files[^1]), new IOException("immutable"));

        Apply("true", isUnused: true);

        Assert.All(files, file => Assert.Equal(0u, ProjectOf(file)));
        Assert.Contains("is not enforced: immutable", Assert.Single(_events), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false, 0, "true", "not mounted with project quotas")]
    [InlineData(true, 7, "true", "another quota project")]
    [InlineData(true, 0, "yes", "must be \"true\" or \"false\"")]
    public void A_request_that_cannot_be_met_is_reported(bool areEnforced, uint project, string wish, string warning)
    {
        AreEnforced = areEnforced;
        _projects[InodeOf(_path)] = new(project);

        Apply(wish, isUnused: true);

        Assert.Equal(project, ProjectOf(_path));
        Assert.Contains(warning, Assert.Single(_events), StringComparison.Ordinal);
    }

    FileProject IProjectQuotas.ProjectOf(string path) => _projects.GetValueOrDefault(InodeOf(path));

    void IProjectQuotas.SetProject(string path, FileProject project) =>
        _projects[InodeOf(path)] = InodeOf(path) == _failing.Inode ? throw _failing.Error : project;

    ProjectUsage IProjectQuotas.UsageOf(uint project) =>
        _projects.Values.Any(used => used.Id == project) ? new(_used, 1, _limits.GetValueOrDefault(project)) : default;

    void IProjectQuotas.SetLimit(uint project, long bytes) => _limits[project] = bytes;

    void IEventRecorder.Event(
        IKubernetesObject regarding,
        string type,
        string reason,
        string message,
        string? fieldPath
    ) => _events.Add(message);

    private static ulong InodeOf(string path) => FileStatus.Of(path)!.Value.Inode;

    private string[] Fill()
    {
        string[] files = [_path, Path.Combine(_path, "a"), Path.Combine(_path, "a", "file")];
        Directory.CreateDirectory(files[1]);
        File.WriteAllText(files[2], "data");
        File.WriteAllText(_directory["outside"], "data");
        File.CreateSymbolicLink(Path.Combine(files[1], "link"), _directory["outside"]);
        return files;
    }

    private uint ProjectOf(string path) => _projects.GetValueOrDefault(InodeOf(path)).Id;

    private void Apply(string? wish, bool isUnused) => _quotas.Apply(Volume(wish), isUnused);

    private Task MountAsync(PersistentVolume? watched)
    {
        var budget = new DiskBudget(new() { NodeName = "node-1" }) { SpaceOf = _ => (10L << 30, 4L << 30) };
        var sizes = new SizeEnforcement(_quotas, new(_paths.LocalVolumes, budget), _paths, _ => watched);
        return sizes.BeforeMountAsync(new(_path, null, IsManaged: true), TestContext.Current.CancellationToken);
    }

    private PersistentVolume Volume(string? wish)
    {
        var claim = new PersistentVolumeClaim
        {
            Metadata = new() { Name = "data", Uid = "1" },
        };
        var volume = LocalVolumes.Make(claim, "node-1", _path, "Delete");
        volume.Spec!.Capacity!["storage"] = "1Mi";
        if (wish is not null)
        {
            volume.Metadata.Annotations![LocalVolumes.EnforceSize] = wish;
        }

        return volume;
    }
}
