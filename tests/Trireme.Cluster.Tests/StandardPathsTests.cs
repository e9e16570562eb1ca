using Trireme.Cluster.Engines;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests;

public sealed class StandardPathsTests : IDisposable
{
    private readonly TempDirectory _root = new();

    private MachineDirectory Machine => new(_root["data"]);

    private StandardPaths Paths => new(Machine, _root.Path);

    public void Dispose() => _root.Dispose();

    [Theory]
    [InlineData("/etc/cni/net.d/", "/d/containerd/cni/net.d")]
    [InlineData("/etc/cni/net.d/multus.d", "/d/containerd/cni/net.d/multus.d")]
    [InlineData("/opt/cni/bin", "/d/containerd/cni/bin")]
    [InlineData("/var/run/containerd/containerd.sock", "/d/containerd/containerd.sock")]
    [InlineData("/run/containerd", "/d/containerd")]
    [InlineData("/run/containerd/runc", "/run/containerd/runc")]
    [InlineData(
        "/var/lib/containerd/io.containerd.content.v1.content",
        "/d/containerd/root/io.containerd.content.v1.content"
    )]
    [InlineData("/var/lib/containerd", "/var/lib/containerd")]
    [InlineData("/opt/cni/binaries", "/opt/cni/binaries")]
    public void Host_paths_lead_into_the_data_directory(string path, string expected) =>
        Assert.Equal(expected, new StandardPaths(new("/d")).Translate(path));

    [Fact]
    public void Free_and_empty_places_are_linked_until_a_reset()
    {
        Directory.CreateDirectory(_root["etc/cni/net.d"]);
        Assert.Empty(Paths.Link(ownsHost: true));
        Assert.Empty(Paths.Link(ownsHost: true));

        Write("etc/cni/net.d/kubeconfig");
        Assert.True(File.Exists(Path.Combine(Machine.CniConfig, "kubeconfig")));
        Assert.Equal(Machine.ContainerdSocket, new FileInfo(_root["run/containerd/containerd.sock"]).LinkTarget);

        Paths.Unlink();
        string[] parents = ["etc", "opt", "var/lib", "run/containerd"];
        Assert.All(parents, parent => Assert.Empty(Directory.GetFileSystemEntries(_root[parent])));
    }

    [Fact]
    public void Docker_and_the_files_of_a_former_cluster_are_neither_used_nor_changed()
    {
        Write("usr/bin/dockerd");
        var leftover = Write("etc/cni/net.d/05-cilium.conflist");

        Assert.Contains("etc/cni/net.d", Assert.Single(Paths.Link(ownsHost: true)));
        Assert.False(Directory.Exists(_root["run"]));
        Assert.Empty(Directory.GetFiles(Machine.CniConfig));

        Paths.Unlink();
        Assert.True(File.Exists(leftover));
    }

    [Fact]
    public void A_lab_machine_links_only_in_its_private_directories()
    {
        Write($"opt/cni/{StandardPaths.LabMarker}");

        Assert.Empty(Paths.Link(ownsHost: false));

        Assert.Equal(Machine.CniBin, new FileInfo(_root["opt/cni/bin"]).LinkTarget);
        Assert.False(Directory.Exists(_root["etc"]));
    }

    [Fact]
    public void Plugin_links_follow_the_engines_and_leave_installed_plugins_alone()
    {
        Write("old/bridge");
        CniPluginLinks.Write(_root["old"], _root["bin"]);
        var (bridge, _, installed) = (Write("new/bridge"), Write("new/portmap"), Write("bin/portmap"));

        CniPluginLinks.Write(_root["new"], _root["bin"]);

        Assert.Equal(bridge, new FileInfo(_root["bin/bridge"]).LinkTarget);
        Assert.Equal("bin/portmap", File.ReadAllText(installed));
    }

    private string Write(string path)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(_root[path])!);
        File.WriteAllText(_root[path], path);
        return _root[path];
    }
}
