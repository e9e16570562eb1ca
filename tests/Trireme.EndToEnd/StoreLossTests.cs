using Trireme.EndToEnd.Traffic;

namespace Trireme.EndToEnd;

/// <summary>The data of one store member are gone. It may not vote as if it had seen nothing, and one command lets it join anew.</summary>
public class StoreLossTests(LabFixture lab)
{
    [Fact]
    public async Task A_member_without_its_data_waits_until_it_is_told_to_join_anew()
    {
        var machine = (await Attacks.LabMachineFiles.AllAsync()).Single(m => m.Name == "server-2");
        await using var writer = new Writer(lab.Kubeconfig);
        await writer.AwaitWritesAsync(20);
        await LabFixture.LabAsync("poweroff", machine.Name);
        Directory.Delete(machine["etcd/member"], recursive: true);
        await LabFixture.LabAsync("poweron", machine.Name);

        await LabFixture.EventuallyAsync("the machine says what is wrong", TimeSpan.FromMinutes(1), async () =>
        {
            var log = await File.ReadAllTextAsync(machine["logs/supervisor.log"]);
            return (log.Contains("trireme phase etcd-join", StringComparison.Ordinal), log[^Math.Min(log.Length, 1000)..]);
        });
        using (var status = await LabFixture.StatusAsync())
        {
            Assert.Equal(2, status.RootElement.GetProperty("quorum").GetProperty("healthy").GetInt32());
        }

        await LabFaults.RunOnAsync(machine.Name, "phase", "etcd-join");

        await LabFaults.WholeAsync();
        await writer.ConcludeAsync("a member loses its data, and joins anew");
    }
}
