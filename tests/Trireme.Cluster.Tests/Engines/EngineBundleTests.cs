using Trireme.Cluster.Engines;
using Trireme.Cluster.Membership;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Engines;

public sealed class EngineBundleTests : IDisposable
{
    private readonly TempDirectory _temporary = new();
    private readonly List<string> _said = [];

    private EngineFolder Folder => new(_temporary["installed"]);

    [Fact]
    public async Task A_bundle_is_found_through_a_link_and_survives_export_and_packing()
    {
        ScriptBundle.Create(_temporary["lib/trireme-engines"], "3.5.30");
        await File.WriteAllTextAsync(EngineBundle.Prepare(_temporary.Path, "lib/trireme/trireme"), "");
        File.CreateSymbolicLink(_temporary["link"], "lib/trireme/trireme");
        EngineBundle.Beside(_temporary["link"])!.Export(_temporary["copy"]);
        await using (var archive = File.Create(_temporary["archive"]))
        {
            await EngineBundle.Open(_temporary["copy"]).PackAsync(archive, CancellationToken.None);
        }

        Assert.True(await UpdateAsync(_temporary["archive"]));
        Assert.False(await UpdateAsync(_temporary["copy"]));
        File.Delete(Path.Combine(Folder.Programs, "etcd"));
        Assert.True(await UpdateAsync(_temporary["copy"]));
        Assert.Equal("3.5.30 2.1.9", ScriptBundle.VersionsIn(Folder));
    }

    [Fact]
    public void An_export_overwrites_no_file_of_the_user()
    {
        File.WriteAllText(EngineBundle.Prepare(_temporary["local"], "bin/runc"), "mine");
        Assert.Throws<PhaseException>(() => Bundle("3.5.30").Export(_temporary["local"]));
        Assert.Equal("mine", File.ReadAllText(_temporary["local/bin/runc"]));
    }

    [Fact]
    public async Task A_bad_bundle_is_refused_with_its_fault()
    {
        var (root, set) = Bundle("3.5.30");
        await RefusedAsync("for riscv64", set with { Architecture = "riscv64" });
        await RefusedAsync("lack bin/etcd", set with { Files = [.. set.Files.Skip(1)] });
        await RefusedAsync("not a valid", set with { Files = [.. set.Files, new("bin/../../outside", "")] });
        await RefusedAsync("not a valid", set with { Packages = null! });
        await File.AppendAllTextAsync(Path.Combine(root, "cni/bridge"), "changed");
        await RefusedAsync("cni/bridge is missing or does not match", set);

        async Task RefusedAsync(string message, EngineSet bad)
        {
            var error = await Assert.ThrowsAsync<PhaseException>(() => UpdateAsync(ScriptBundle.Save(root, bad).Root));
            Assert.Contains(message, error.Message);
            Assert.Null(Folder.Installed());
        }
    }

    [Theory]
    [InlineData("bin/etcdutl")]
    [InlineData("bin/containerd-shim-runc-v2")]
    [InlineData("cni/portmap")]
    public async Task Every_program_is_probed_with_immediate_binding(string path)
    {
        var error = await Assert.ThrowsAsync<PhaseException>(() => UpdateAsync(Bundle("3.5.30", unbound: path).Root));
        Assert.Contains($"{Path.GetFileName(path)} does not run", error.Message);
    }

    [Fact]
    public async Task A_runc_that_does_not_run_is_replaced_by_the_bundled_one()
    {
        var own = Bundle("3.5.30");
        var installer = new EngineInstaller(Folder, TimeProvider.System, _said.Add) { FindBundle = () => own };

        await installer.InstallFromAsync(Bundle("3.5.29", unbound: "bin/runc").Root, CancellationToken.None);

        Assert.Contains(own.Set.Files.Single(file => file.Path == "bin/runc"), Folder.Installed()!.Files);
        Assert.Empty(Folder.Damaged(Folder.Installed()!));
    }

    [Theory]
    [InlineData("3.5.30", "3.6.5")]
    [InlineData("3.6.5", "3.5.30")]
    public async Task Etcd_changes_its_minor_version_only_on_request(string installed, string offered)
    {
        await UpdateAsync(Bundle(installed).Root);
        var next = Bundle(offered, "2.3.1").Root;

        await UpdateAsync(next, installed);
        Assert.Equal($"{installed} 2.3.1", ScriptBundle.VersionsIn(Folder));
        Assert.Contains(_said, line => line.Contains("--allow-etcd-change", StringComparison.Ordinal));

        await UpdateAsync(next, installed, isApproved: true);
        Assert.Equal($"{offered} 2.3.1", ScriptBundle.VersionsIn(Folder));
    }

    [Theory]
    [InlineData("3.4.23", true, "one minor version at a time")]
    [InlineData("3.5.16", false, "--allow-etcd-change")]
    public async Task A_member_on_the_systems_etcd_is_not_moved_to_3_6(string member, bool isApproved, string advice)
    {
        var error = await Assert.ThrowsAsync<PhaseException>(() =>
            UpdateAsync(Bundle("3.6.5").Root, member, isApproved)
        );
        Assert.Contains(advice, error.Message);
        Assert.Null(Folder.Installed());
    }

    [Theory]
    [InlineData("3.6.5", "3.5.26", true)]
    [InlineData("3.6.5", "3.6.5", true)]
    [InlineData("3.6.5", "3.5.25", false)]
    [InlineData("3.6.5", null, false)]
    [InlineData("3.7.0", "3.6.5", false)]
    public void A_minor_change_depends_on_what_all_members_run(string target, string? peer, bool isAllowed)
    {
        Assert.Equal(isAllowed, EtcdVersionChange.WhyNot(new(target), [Member("3.5.30"), Member(peer)]) is null);

        static EtcdMember Member(string? version) =>
            new(1, "server", [], false, true) { Status = version is null ? null : new(false, version, 0, 0) };
    }

    [Fact]
    public async Task Setup_replaces_leftover_engines_but_not_a_running_machines_or_the_operators()
    {
        var (older, own) = (Bundle("3.5.29"), Bundle("3.5.30"));
        var provision = new EngineProvision(null, Folder, Engine.All, MayInstall: true) { FindBundle = () => own };
        await UpdateAsync(older.Root);
        Assert.True(provision.WillInstall);
        Assert.False((provision with { IsSetUp = true }).WillInstall);

        var installer = new EngineInstaller(Folder, TimeProvider.System, _said.Add);
        await installer.InstallFromAsync(older.Root, CancellationToken.None);
        Assert.False(provision.WillInstall);
    }

    public void Dispose() => _temporary.Dispose();

    private EngineBundle Bundle(string etcd, string containerd = "2.1.9", string? unbound = null) =>
        ScriptBundle.Create(_temporary[etcd], etcd, containerd, unbound);

    private Task<bool> UpdateAsync(string path, string? member = null, bool isApproved = false) =>
        new EngineInstaller(Folder, TimeProvider.System, _said.Add)
        {
            MemberEtcd = member is null ? null : new Version(member),
            ApproveEtcdChange = isApproved ? (_, _) => Task.CompletedTask : null,
        }.UpdateFromAsync(path, CancellationToken.None);
}
