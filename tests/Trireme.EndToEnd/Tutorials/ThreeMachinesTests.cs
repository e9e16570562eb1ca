using Trireme.Cluster;
using Trireme.EndToEnd.Pages;
using Trireme.Lab;
using Trireme.TestKit;

namespace Trireme.EndToEnd.Tutorials;

/// <summary>The tutorials for real machines, on systems that have never seen Trireme: with ssh, systemd and the default paths, and no package archive.</summary>
[Collection<OwnLabs>]
public class ThreeMachinesTests(ReleaseFixture release) : IClassFixture<ReleaseFixture>
{
    private const string Name = "e2e-tutorial";
    private const string LastStep = "## 10. Remove it";
    private const string CreateStep = "## 4. Create the cluster";
    private const string BackupStep = "## 9. Set up backups";
    private const string WebStep = "## 5. Deploy a web server";

    [Fact]
    public async Task Bare_machines_become_a_cluster_by_one_command_lose_one_reboot_under_a_shop_take_a_workload_of_k3s_and_are_cleaned_as_the_tutorials_say()
    {
        var stop = TestContext.Current.CancellationToken;
        var harness = Path.Combine(Repository.Root, "tests", "Trireme.EndToEnd", "Tutorials");
        var package = release["trireme_*.deb"];
        await Task.WhenAll(
            Shell.RunAsync(Path.Combine(harness, "debian"), ["make"], timeout: TimeSpan.FromMinutes(10)),
            Shell.RunAsync(Path.Combine(Repository.Root, "examples", "postgres", "image"), [], timeout: TimeSpan.FromMinutes(10)),
            KernelModules.LoadAsync(stop));

        var kept = Directory.CreateDirectory(Path.Combine(Repository.Root, "artifacts", "labs", Name)).FullName;
        var store = LabStore.Default(TimeProvider.System);
        using var home = new TempDirectory();
        await LabFixture.TriremeAsync("down", "--name", Name);
        try
        {
            // Only the switch of a lab: 'up' would set its machines up.
            var lab = new LabHost(store, await store.CreateAsync(new(Name, Servers: 3, Workers: 0, Zones: 3, Egress: false, Simulated: false), stop), Repository.Executable);
            await lab.Network.CreateAsync(stop);

            var tutorial = Tutorial.Read("three-machines.md")
                .With(CreateStep, Tutorial.Block("check_untouched", "kill_apply_during_init") + CreateStep)
                .With(WebStep, Tutorial.Block("check_repeat", "check_secrets") + WebStep)
                .With(BackupStep, Tutorial.Block("check_reboots") + BackupStep)
                .With(LastStep, Tutorial.Read("from-k3s-or-kubeadm.md").Text + CheckMachines() + LastStep)
                .Then(InstallAgain(package))
                .With("~/", home.Path + "/")
                .With("eng/release --with-dependencies\n", "")
                .With("$PWD/artifacts/release", Path.GetDirectoryName(package)!)
                .With("192.0.2.10", lab.Spec.Addresses.Virtual);
            tutorial = lab.Spec.Machines.Index().Aggregate(tutorial, (text, m) => text.With($"192.0.2.1{m.Index + 1}", m.Item.Address));
            var said = await tutorial.FollowAsync($$"""
                lab_binary={{Repository.Executable}} lab_name={{Name}} lab_folder={{store.FolderOf(Name)}} workstation={{home.Path}}
                . {{harness}}/machines.sh
                . {{harness}}/three-machines-checks.sh
                for machine in {{string.Join(' ', lab.Spec.Machines.Select(m => m.Name))}}; do power_on $machine; done
                for address in {{string.Join(' ', lab.Spec.Machines.Select(m => m.Address))}}; do await_boot $address; done
                """);
            await File.WriteAllTextAsync(Path.Combine(kept, "terminal.txt"), said, stop);

            var recoveryKey = await File.ReadAllTextAsync(home["first-cluster/first.recovery-key"], stop);
            Assert.DoesNotContain(recoveryKey.Trim(), said, StringComparison.Ordinal);
        }
        finally
        {
            // The last step removes the logs, so there are some only after a failure.
            await Shell.TryAsync("sh", ["-c", $"cd {store.FolderOf(Name)} && cp -r --parents */debian/console */debian/var/lib/trireme/logs {kept}"]);
            await LabFixture.TriremeAsync("down", "--name", Name);
        }
    }

    // Other pages' commands that need such machines.
    private static string CheckMachines()
    {
        var survey = PageCommand.Of("docs/guides/check.md", "ssh");
        return Tutorial.Block(
            survey.With("root@node-1", "$one").Text, survey.With("root@node-1", "$two").With("node-1", "node-2").Text,
            PageCommand.Of("docs/guides/check.md", "trireme check --machine").And("--fail-on never").Text);
    }

    // What the package needs is still there, so apt asks nothing.
    private static string InstallAgain(string package) => Tutorial.Block($"scp {package} $one:", $"ssh $one '{PageCommand.Of("docs/get-started/install.md", "apt install").Text}'", "ssh $one trireme --version");
}
