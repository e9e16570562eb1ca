using Trireme.EndToEnd.Traffic;

namespace Trireme.EndToEnd;

public class EtcdRestartTests(LabFixture lab)
{
    [Fact]
    public async Task A_member_checks_its_data_against_running_peers_and_does_not_wait_for_others_that_start()
    {
        await LabFaults.WholeAsync();
        await using var writer = new Writer(lab.Kubeconfig);
        await writer.AwaitWritesAsync(20);

        // The last one may find that the first two already serve.
        var checks = await KillAsync(LabFaults.Servers);
        await writer.ConcludeAsync("kill -9 of all etcd members");
        Assert.InRange(checks, 0, 1);

        Assert.Equal(1, await KillAsync(["server-3"]));
    }

    /// <returns>How many of the members restarted with etcd's corruption check.</returns>
    private static async Task<int> KillAsync(IReadOnlyList<string> servers)
    {
        await Shell.RunAsync("kill", ["-KILL", .. await ProcessesAsync()]);
        await LabFaults.WholeAsync();
        var commands = (await ProcessesAsync()).Select(id => File.ReadAllText($"/proc/{id}/cmdline"));
        return commands.Count(command => command.Contains("initial-corrupt-check", StringComparison.Ordinal));

        Task<string[]> ProcessesAsync() =>
            Task.WhenAll(servers.Select(async server => $"{(await LabFaults.ProcessesAsync(server))["etcd"]}"));
    }
}
