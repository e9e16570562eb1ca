using System.Text.RegularExpressions;
using Trireme.EndToEnd.Attacks;
using Trireme.EndToEnd.Traffic;

namespace Trireme.EndToEnd;

/// <summary>A server is lost with its disk for good. One command gives it up, and another machine takes its place.</summary>
public partial class ReplaceTests(LabFixture lab)
{
    [Fact]
    public async Task A_server_that_is_lost_for_good_is_replaced_while_clients_write()
    {
        var machines = await LabMachineFiles.AllAsync();
        var (survivor, lost) = (machines.Single(m => m.Name == "server-2"), machines.Single(m => m.Name == "server-3"));
        await using var writer = new Writer(lab.Kubeconfig);
        await writer.AwaitWritesAsync(20);

        // Alive it is not given up.
        var refused = await ReplaceAsync(survivor, lost.Name);
        Assert.NotEqual(0, refused.ExitCode);
        Assert.Contains("'trireme reset'", refused.Errors, StringComparison.Ordinal);

        await LabFixture.LabAsync("poweroff", lost.Name);
        Directory.Delete(lost.DataDirectory, recursive: true);
        File.Delete(Path.Combine(Path.GetDirectoryName(lost.DataDirectory)!, "set-up"));
        await LabFixture.EventuallyAsync("the machine counts as lost and is given up", TimeSpan.FromMinutes(2), async () =>
        {
            var given = await ReplaceAsync(survivor, lost.Name);
            return (given.ExitCode == 0 && Joins().Count(given.Output) == 2, given.Output + given.Errors);
        });
        Assert.DoesNotContain(lost.Name, await lab.KubectlAsync("get", "nodes", "-o", "name"), StringComparison.Ordinal);

        // Built anew, it is another machine of the same name.
        await LabFixture.TriremeAsync("up", "--name", LabFixture.Name, "--no-egress");
        await LabFaults.WholeAsync();
        await writer.ConcludeAsync("a server is lost for good, and replaced");
    }

    private static Task<ShellResult> ReplaceAsync(LabMachineFiles on, string name) => LabFaults.TryOnAsync(on.Name, Repository.Program, "replace", name);

    // Every server that is known is named, so that any one of them is enough on the day.
    [GeneratedRegex(@"trireme join (--server https://\S+ ){3,}--ca-cert-hash")]
    private static partial Regex Joins();
}
