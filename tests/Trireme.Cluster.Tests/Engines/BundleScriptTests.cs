using Trireme.Cluster.Engines;
using Trireme.Primitives.Processes;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Engines;

/// <summary>Runs <c>eng/engines</c> and the real apt against a local archive.</summary>
public sealed class BundleScriptTests : IDisposable
{
    private static readonly string s_checkout = Path.GetFullPath("../../../..", AppContext.BaseDirectory);

    private readonly TempDirectory _temporary = new();

    [Fact]
    public async Task Locked_files_need_no_index_and_a_repeat_needs_no_archive()
    {
        await LockAsync();
        Directory.Delete(_temporary["archive/dists"], recursive: true);

        Assert.Null((await BuildAsync("--locked", "bundle")).Error);
        Directory.Delete(_temporary["archive"], recursive: true);
        File.Delete(_temporary["bundle/bin/ctr"]);
        Assert.Null((await BuildAsync("bundle")).Error);

        var (set, notes) = await InstallAsync();
        Assert.Empty(notes);
        Assert.Equal(new Version(3, 5, 30), set.VersionOf(Engine.Etcd));
        Assert.Equal(
            Engine.All.SelectMany(engine => engine.AllPaths).ToHashSet(),
            set.Files.Select(file => file.Path).Where(path => Path.GetDirectoryName(path) != "licences").ToHashSet()
        );
        Assert.Contains("is not a bundle", (await BuildAsync("trees")).Error);
    }

    [Fact]
    public async Task A_renamed_suite_with_newer_versions_gives_engines_that_are_marked_as_untested()
    {
        await LockAsync();
        await ArchiveAsync("publish", "testing", "3.6.5", "2.3.1");
        Assert.Contains("etcd-server is unavailable", (await BuildAsync("--locked", "bundle")).Error);

        var result = await BuildAsync("bundle");

        Assert.True(result.Succeeded, result.Errors);
        Assert.Contains("NOT the tested versions: etcd-server 3.6.5-1, containerd 2.3.1+ds1-1", result.Errors);
        Assert.Contains("licence of library", await File.ReadAllTextAsync(_temporary["bundle/licences/go-libraries"]));
        var (set, notes) = await InstallAsync();
        Assert.Equal(new Version(3, 6, 5), set.VersionOf(Engine.Etcd));
        Assert.Contains("not the engine versions that Trireme was tested with", Assert.Single(notes));
    }

    [Fact]
    public async Task An_archive_that_is_signed_with_an_unknown_key_is_refused()
    {
        await LockAsync();
        Directory.Delete(_temporary["key"], recursive: true);
        await ArchiveAsync("publish", "testing", "3.6.5", "2.3.1");

        Assert.Contains("signing key is unknown", (await BuildAsync("bundle")).Error);
        Assert.False(Directory.Exists(_temporary["bundle"]));
    }

    [Fact]
    public void The_script_accepts_the_versions_that_the_installer_accepts()
    {
        var script = File.ReadAllText(Path.Combine(s_checkout, "eng/engines"));
        Assert.All(Engine.All, e => Assert.Contains($"[{e.Package}]=\"{e.Minimum} {e.Below}\"", script));
    }

    public void Dispose() => _temporary.Dispose();

    private async Task<(EngineSet Set, IReadOnlyList<string> Notes)> InstallAsync()
    {
        var folder = new EngineFolder(_temporary["installed"]);
        var provision = new EngineProvision(null, folder, Engine.All, MayInstall: true)
        {
            FindBundle = () => EngineBundle.Open(_temporary["bundle"]),
        };
        var notes = await provision.RunAsync(TimeProvider.System, _ => { }, CancellationToken.None);
        return (folder.Installed()!, notes);
    }

    private async Task LockAsync()
    {
        await ArchiveAsync("publish", "forky", "3.5.30", "2.1.9");
        await ArchiveAsync("lock");
    }

    private async Task ArchiveAsync(params string[] arguments)
    {
        var script = Path.Combine(s_checkout, "tests/Trireme.Cluster.Tests/Engines/local-archive");
        var result = await RunAsync(script, arguments);
        Assert.True(result.Succeeded, result.Errors);
    }

    private Task<ProcessResult> BuildAsync(params string[] arguments) => RunAsync(_temporary["eng/engines"], arguments);

    private Task<ProcessResult> RunAsync(string script, string[] arguments)
    {
        var child = new ChildProcess(script, arguments, TimeSpan.FromMinutes(5)) { WorkingDirectory = _temporary.Path };
        child.Environment["XDG_CACHE_HOME"] = _temporary["my cache"];
        child.Environment["TRIREME_DEBIAN_MIRRORS"] = $"file:{_temporary["archive"]}";
        child.Environment["TRIREME_DEBIAN_SUITES"] = "";
        child.Environment["TRIREME_DEBIAN_KEYRING"] = "";
        return child.RunAsync(CancellationToken.None);
    }
}
