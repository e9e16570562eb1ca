using Trireme.Cluster;
using Trireme.Cluster.Engines;
using Trireme.EndToEnd.Pages;
using Trireme.Lab;
using Trireme.TestKit;
using Trireme.TestKit.Engines;

namespace Trireme.EndToEnd.Tutorials;

/// <summary>The tutorials for real machines, on systems that have never seen Trireme: with apt, ssh and systemd, and the default paths.</summary>
[Collection<OwnLabs>]
public class ThreeMachinesTests(ReleaseFixture release) : IClassFixture<ReleaseFixture>
{
    private const string Name = "e2e-tutorial";
    private const string LastStep = "## 9. Remove it";

    [Fact]
    public async Task Bare_machines_become_a_cluster_lose_one_take_a_workload_of_k3s_and_are_cleaned_as_the_tutorials_say()
    {
        var stop = TestContext.Current.CancellationToken;
        var debian = Path.Combine(Repository.Root, "tests", "Trireme.EndToEnd", "Tutorials", "debian");
        var package = release["trireme_*.deb"];
        await Task.WhenAll(Shell.RunAsync(debian, ["make", package], timeout: TimeSpan.FromMinutes(10)), TestEngines.GetAsync(), KernelModules.LoadAsync(stop));

        var kept = Directory.CreateDirectory(Path.Combine(Repository.Root, "artifacts", "labs", Name)).FullName;
        var store = LabStore.Default(TimeProvider.System);
        using var home = new TempDirectory();
        await LabFixture.TriremeAsync("down", "--name", Name);
        try
        {
            // Only the switch of a lab: 'up' would set its machines up.
            var lab = new LabHost(store, await store.CreateAsync(new(Name, Servers: 3, Workers: 0, Zones: 3, Egress: false, Simulated: false), stop), Repository.Executable);
            await lab.Network.CreateAsync(stop);

            var tutorial = Tutorial.Read("three-machines.md").With(LastStep, Tutorial.Read("from-k3s-or-kubeadm.md").Text + CheckMachines() + LastStep).Then(InstallAgain())
                .With("~/", home.Path + "/").With("eng/release\n", "").With("artifacts/release", Path.GetDirectoryName(package)!).With("192.0.2.10", lab.Spec.Addresses.Virtual);
            tutorial = lab.Spec.Machines.Index().Aggregate(tutorial, (text, m) => text.With($"192.0.2.1{m.Index + 1}", m.Item.Address));
            var said = await tutorial.FollowAsync($$"""
                ssh-keygen -q -t ed25519 -N '' -f {{home["key"]}}
                login='-F none -i {{home["key"]}} -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=error'
                ssh() { command ssh $login "$@"; }
                scp() { command scp $login "$@"; }
                lab() { {{Repository.Executable}} lab "$1" "$2" --name {{Name}} "${@:3}"; }
                trireme() { {{Repository.Executable}} "$@"; }
                power_off() { lab poweroff $1; }
                power_on() { lab poweron $1; lab exec $1 -- {{debian}} boot {{store.FolderOf(Name)}}/$1/debian {{EngineFolder.Default().Root}} {{home["key.pub"]}}; }
                for machine in {{string.Join(' ', lab.Spec.Machines.Select(m => m.Name))}}; do power_on $machine; done
                for address in {{string.Join(' ', lab.Spec.Machines.Select(m => m.Address))}}; do
                  until ssh root@$address systemctl is-active --quiet multi-user.target 2> /dev/null; do sleep 0.2; done
                done
                """);
            await File.WriteAllTextAsync(Path.Combine(kept, "terminal.txt"), said, stop);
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
        var survey = PageCommand.Of("docs/check.md", "ssh");
        return Tutorial.Block(
            survey.With("root@node-1", "$one").Text, survey.With("root@node-1", "$two").With("node-1", "node-2").Text,
            PageCommand.Of("docs/check.md", "trireme check --machine").And("--fail-on never").Text);
    }

    // What the package needs is still there, so apt asks nothing.
    private static string InstallAgain() => Tutorial.Block("scp \"$package\" $one:", $"ssh $one '{PageCommand.Of("docs/install.md", "apt install").Text}'", "ssh $one trireme --version");
}
