using System.Buffers.Binary;
using Microsoft.Win32.SafeHandles;
using Trireme.EndToEnd.Traffic;

namespace Trireme.EndToEnd;

/// <summary>The data of one store member are gone or damaged. It may not vote as if it had seen nothing, and joins anew.</summary>
public class StoreLossTests(LabFixture lab)
{
    [Fact]
    public async Task A_member_without_its_data_waits_until_it_is_told_to_join_anew()
    {
        var machine = (await Attacks.LabMachineFiles.AllAsync()).Single(m => m.Name == "server-2");
        await using var writer = new Writer(lab.Kubeconfig);
        await writer.AwaitWritesAsync(20);
        await LabFixture.LabAsync("poweroff", machine.Name);
        var earlier = (await File.ReadAllTextAsync(machine["logs/supervisor.log"])).Length;
        Directory.Delete(machine["etcd/member"], recursive: true);
        await LabFixture.LabAsync("poweron", machine.Name);

        await LabFixture.EventuallyAsync("the machine says what is wrong", LabFaults.Deadline, async () =>
        {
            var log = (await File.ReadAllTextAsync(machine["logs/supervisor.log"]))[earlier..];
            return (log.Contains("trireme etcd join", StringComparison.Ordinal), log[^Math.Min(log.Length, 1000)..]);
        });
        await LabFixture.WorkingAsync(2);

        await LabFaults.RunOnAsync(machine.Name, "etcd", "join");
        await LabFaults.WholeAsync();
        Assert.Contains(machine.Name, await LabFaults.RunOnAsync(machine.Name, "etcd", "status"), StringComparison.Ordinal);

        await LabFaults.WholeAsync();
        await writer.ConcludeAsync("a member loses its data, and rejoins");
    }

    [Theory]
    [InlineData("server-2", "wal", "*.wal")]
    [InlineData("server-3", "snap", "db")]
    public async Task A_member_whose_files_a_power_cut_has_damaged_joins_anew_by_itself(string name, string folder, string files)
    {
        var machine = (await Attacks.LabMachineFiles.AllAsync()).Single(m => m.Name == name);
        await using var writer = new Writer(lab.Kubeconfig);
        await writer.AwaitWritesAsync(100);
        await LabFixture.LabAsync("poweroff", name);
        foreach (var path in Directory.GetFiles(machine[$"etcd/member/{folder}"], files))
        {
            using var file = File.OpenHandle(path, access: FileAccess.ReadWrite);
            await RandomAccess.WriteAsync(file, Enumerable.Repeat((byte)0x55, 8192).ToArray(), folder == "wal" ? WithinRecord(file) : 0);
        }

        await LabFixture.LabAsync("poweron", name);

        await LabFaults.WholeAsync();
        await writer.ConcludeAsync("a member's files are damaged, and it rejoins automatically");
        Assert.Contains("data is damaged", await lab.KubectlAsync("get", "events", "--field-selector", $"reason=StoreDamaged,involvedObject.name={name}"));
        Assert.NotEmpty(Directory.GetDirectories(machine["former"]));
    }

    [Fact]
    public async Task A_member_that_is_killed_while_it_joins_anew_goes_on_by_itself()
    {
        var machine = (await Attacks.LabMachineFiles.AllAsync()).Single(m => m.Name == "server-1");
        await LabFaults.WholeAsync();
        var before = await MemberAsync();
        await using var writer = new Writer(lab.Kubeconfig);
        await writer.AwaitWritesAsync(20);

        // As soon as it has noted that it is at it.
        const string Killed = """
            "$@" & until [ -e "$0" ] || ! kill -0 $!; do sleep 0.01; done; kill -KILL $!
            """;
        await LabFaults.RunProgramOnAsync(machine.Name, "sh", "-c", Killed, machine["etcd-rejoining"], Repository.Program, "etcd", "rejoin");

        await LabFixture.EventuallyAsync("the supervisor has finished it", TimeSpan.FromMinutes(3), () => Task.FromResult((!File.Exists(machine["etcd-rejoining"]), "")));
        await LabFaults.WholeAsync();
        Assert.NotEqual(before, await MemberAsync());
        Assert.Contains("was interrupted while rejoining", await File.ReadAllTextAsync(machine["logs/supervisor.log"]));
        await writer.ConcludeAsync("a member is killed while it rejoins");

        async Task<string?> MemberAsync() =>
            (await LabFixture.MemberAsync($"is on {machine.Name}", m => m.GetProperty("machine").GetString() == machine.Name)).GetProperty("id").GetString();
    }

    // A place in the data of an early record of etcd's log. A wrong length etcd may take for a torn end, which it cuts off without anybody's help.
    private static long WithinRecord(SafeFileHandle file)
    {
        var word = new byte[8];
        for (long at = 0; ;)
        {
            RandomAccess.Read(file, word, at);
            var length = BinaryPrimitives.ReadInt64LittleEndian(word) & 0xFF_FFFF_FFFF_FFFF;
            if (length is 0 or > 128)
            {
                return at + 40;
            }

            at += 8 + ((length + 7) & ~7L);
        }
    }
}
