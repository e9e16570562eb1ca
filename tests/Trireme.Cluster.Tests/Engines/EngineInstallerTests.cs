using System.Diagnostics;
using Trireme.Cluster.Engines;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Engines;

/// <summary>Installation from a folder of packages, which the tests build: the programs in them are scripts that say their version.</summary>
public sealed class EngineInstallerTests : IDisposable
{
    private readonly TempDirectory _temporary = new();
    private readonly List<string> _said = [];

    private EngineFolder Folder => new(_temporary["engines"]);

    [Fact]
    public async Task A_folder_of_packages_becomes_engines_that_can_be_verified_and_are_used_before_the_systems()
    {
        await Installer().InstallFromAsync(Packages("3.5.26"), CancellationToken.None);

        var set = Folder.Installed()!;
        Assert.True(Folder.IsSufficient());
        Assert.Empty(Folder.Damaged(set));
        var choice = new EngineChoice(null, Folder);
        Assert.Equal((Path.Combine(Folder.Programs, "etcd"), new Version(3, 5, 26)), (choice.Find("etcd"), choice.VersionOf(Engine.Etcd)));
        Assert.Equal((Folder.CniPlugins, new Version(1, 4, 0)), (choice.CniPlugins, choice.VersionOf(Engine.CniPlugins)));
        Assert.NotEqual(choice.Find("etcd"), new EngineChoice(EngineChoice.OfSystem, Folder).Find("etcd"));

        await File.AppendAllTextAsync(Path.Combine(Folder.Programs, "etcd"), "changed");
        Assert.Equal(["bin/etcd"], Folder.Damaged(set));
        await Installer().InstallFromAsync(_temporary["packages"], CancellationToken.None);
        Assert.Empty(Folder.Damaged(Folder.Installed()!));
    }

    [Fact]
    public async Task A_newer_set_takes_the_place_of_the_old_one_and_of_what_a_killed_installation_left()
    {
        await Installer().InstallFromAsync(Packages("3.5.26"), CancellationToken.None);
        Directory.CreateDirectory(Path.Combine(Folder.Work, "set", "bin"));

        await Installer().InstallFromAsync(Packages("3.5.27"), CancellationToken.None);

        Assert.Equal(new Version(3, 5, 27), Folder.Installed()!.VersionOf(Engine.Etcd));
        Assert.Equal(new Version(3, 5, 26), Folder.GoBack().VersionOf(Engine.Etcd));
        Assert.False(Directory.Exists(Folder.Work));
    }

    [Fact]
    public async Task Several_installations_at_once_end_in_one_whole_set()
    {
        var packages = Packages("3.5.26");
        await Task.WhenAll(Enumerable.Range(0, 3).Select(_ => Task.Run(() => Installer().InstallFromAsync(packages, CancellationToken.None))));
        Assert.Empty(Folder.Damaged(Folder.Installed()!));
    }

    [Fact]
    public async Task A_package_that_is_not_what_its_checksum_says_is_refused_and_nothing_changes()
    {
        var packages = Packages("3.5.26");
        await Installer().InstallFromAsync(packages, CancellationToken.None);
        File.Copy(Directory.GetFiles(packages, "runc_*")[0], Directory.GetFiles(packages, "etcd-server_*")[0], overwrite: true);

        var refusal = await Assert.ThrowsAsync<PhaseException>(() => Installer().InstallFromAsync(packages, CancellationToken.None));

        Assert.Contains("does not match its checksum in SHA256SUMS", refusal.Message);
        Assert.Empty(Folder.Damaged(Folder.Installed()!));
    }

    [Theory]
    [InlineData("3.4.23")]
    [InlineData("4.0.0")]
    public async Task A_version_that_will_not_do_is_refused(string etcd)
    {
        var refusal = await Assert.ThrowsAsync<PhaseException>(() => Installer().InstallFromAsync(Packages(etcd), CancellationToken.None));
        Assert.Contains("expected etcd-server version >= 3.5.26 and < 4.0", refusal.Message);
        Assert.Null(Folder.Installed());
    }

    [Fact]
    public async Task A_directory_of_the_users_comes_first()
    {
        await Installer().InstallFromAsync(Packages("3.5.26"), CancellationToken.None);
        Directory.CreateDirectory(_temporary["mine"]);
        Script(_temporary["mine/etcd"], "3.5.99");
        var choice = new EngineChoice(_temporary["mine"], Folder);
        Assert.Equal((new Version(3, 5, 99), new Version(2, 1, 5)), (choice.VersionOf(Engine.Etcd), choice.VersionOf(Engine.Containerd)));
    }

    public void Dispose() => _temporary.Dispose();

    private EngineInstaller Installer() => new(Folder, TimeProvider.System, text =>
    {
        lock (_said)
        {
            _said.Add(text);
        }
    });

    /// <summary>A folder as <c>trireme engines download</c> made it before there were bundles.</summary>
    private string Packages(string etcd)
    {
        var folder = _temporary["packages"];
        if (Directory.Exists(folder))
        {
            Directory.Delete(folder, recursive: true);
        }

        Directory.CreateDirectory(folder);
        foreach (var engine in Engine.All)
        {
            var version = engine == Engine.Etcd ? etcd : engine.Minimum.ToString();
            var tree = _temporary[$"tree-{engine.Package}-{version}"];
            Directory.CreateDirectory(Path.Combine(tree, "DEBIAN"));
            File.WriteAllText(
                Path.Combine(tree, "DEBIAN/control"), $"Package: {engine.Package}\nVersion: {version}-1\nArchitecture: all\nMaintainer: Nobody <nobody@example.org>\nDescription: for a test\n");
            var documents = Path.Combine(tree, "usr/share/doc", engine.Package);
            Directory.CreateDirectory(documents);
            File.WriteAllText(Path.Combine(documents, "copyright"), "free\n");
            var programs = Path.Combine(tree, engine == Engine.CniPlugins ? "usr/lib/cni" : "usr/bin");
            Directory.CreateDirectory(programs);
            foreach (var program in engine.Tools.Append(engine.Program))
            {
                Script(Path.Combine(programs, program), version);
            }

            Run("dpkg-deb", "--build", "--root-owner-group", "-Znone", tree, folder);
        }

        var sums = Directory.EnumerateFiles(folder, "*.deb").Select(f => $"{EngineFolder.HashOf(f)}  {Path.GetFileName(f)}\n");
        File.WriteAllText(Path.Combine(folder, EngineInstaller.Checksums), string.Concat(sums));
        return folder;
    }

    private static void Script(string path, string version)
    {
        File.WriteAllText(path, $"#!/bin/sh\necho version {version}\n");
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
    }

    private static void Run(string program, params string[] arguments)
    {
        using var process = Process.Start(new ProcessStartInfo(program, arguments) { RedirectStandardOutput = true })!;
        process.StandardOutput.ReadToEnd();
        process.WaitForExit();
        Assert.Equal(0, process.ExitCode);
    }
}
