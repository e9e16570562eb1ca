using System.Net;
using System.Text.Json;
using Trireme.EndToEnd.Traffic;

namespace Trireme.EndToEnd;

/// <summary>Machines whose address changes, as with DHCP.</summary>
public class AddressTests(LabFixture lab)
{
    [Fact]
    public async Task A_server_that_gets_another_address_stays_the_same_node_and_the_same_member_of_the_store()
    {
        var machine = (await Attacks.LabMachineFiles.AllAsync()).Single(m => m.Name == "server-3");
        var bytes = machine.Address.GetAddressBytes();
        bytes[3] += 60;
        var other = new IPAddress(bytes);
        var node = await NodeAsync("{.metadata.uid}");
        var member = await MemberAsync(machine.Address);

        await using var writer = new Writer(lab.Kubeconfig);
        await writer.AwaitWritesAsync(20);
        await MoveAsync(machine.Address, other);
        try
        {
            Assert.Equal(node, await NodeAsync("{.metadata.uid}"));
            Assert.Equal(member, await MemberAsync(other));
            await writer.ConcludeAsync("a server gets another address");
        }
        finally
        {
            await MoveAsync(other, machine.Address);
        }

        Assert.Equal(member, await MemberAsync(machine.Address));
    }

    private async Task MoveAsync(IPAddress from, IPAddress to)
    {
        var network = $"trireme-{LabFixture.Name}-server-3";
        await Shell.RunAsync("ip", ["-n", network, "addr", "del", $"{from}/24", "dev", "eth0"]);
        await Shell.RunAsync("ip", ["-n", network, "addr", "add", $"{to}/24", "dev", "eth0"]);
        await LabFixture.EventuallyAsync($"the node is at {to}", TimeSpan.FromMinutes(3), async () =>
        {
            var address = await NodeAsync("{.status.addresses[?(@.type==\"InternalIP\")].address}");
            return (address == to.ToString(), address);
        });
        await LabFaults.WholeAsync();
    }

    private Task<string> NodeAsync(string path) => lab.AskAsync(["get", "node", "server-3", "-o", $"jsonpath={path}"]);

    // The id of the member that the others reach at an address.
    private static async Task<string> MemberAsync(IPAddress address) =>
        (await LabFixture.MemberAsync($"is at {address}", m => m.GetProperty("peerUrls").EnumerateArray().Any(u => new Uri(u.GetString()!).Host == address.ToString()))).GetProperty("id").GetString()!;
}

/// <summary>The same of all machines, in a lab that need not be moved back.</summary>
[Collection<OwnLabs>]
public class AllAddressesTests
{
    [Fact]
    public async Task When_all_machines_get_other_addresses_at_once_they_find_each_other_and_stay_the_same_members()
    {
        await using var own = await OwnLab.UpAsync("e2e-moved", "--servers", "2", "--witness", "--workers", "1");
        await using var writer = new Writer(own.Kubeconfig);
        await writer.AwaitWritesAsync(20);
        var before = await own.AwaitAsync(voters: 3, servers: 2);
        await Task.WhenAll(((string[])["server-1", "server-2", "witness-1", "worker-1"]).Select(async machine =>
        {
            // Docker's bridge has the same address on every machine, and must not be taken for the new one.
            (await own.ExecAsync(machine, "sh", "-ec", "ip link add docker0 up type bridge; ip addr add 172.17.0.1/32 dev docker0")).Succeeded("ip");
            (await own.ExecAsync(machine, "ip", "addr", "del", $"{own.AddressOf(machine)}/24", "dev", "eth0")).Succeeded("ip");
            (await own.ExecAsync(machine, "ip", "addr", "add", $"{own.AddressOf(machine)}7/24", "dev", "eth0")).Succeeded("ip");
        }));

        await LabFixture.EventuallyAsync("store and nodes know the new addresses, and no detour is left", TimeSpan.FromMinutes(5), async () =>
        {
            var status = await own.AwaitAsync(voters: 3, servers: 2);
            Assert.Equal(Of(before, "members", "id"), Of(status, "members", "id"));
            return (Of(status, "members", "peerUrls").All(url => url.Contains("7:2380", StringComparison.Ordinal)) && Of(status, "nodes", "address").Count(a => a.EndsWith('7')) == 3
                && !(await own.ExecAsync("server-1", "nft", "list", "tables")).Output.Contains("detours", StringComparison.Ordinal), status.ToString());
        });
        await writer.AwaitWritesAsync(20);
        await writer.ConcludeAsync("all machines get other addresses at once", gapBound: TimeSpan.FromMinutes(5));

        // Keys go to servers by their addresses, and to no witness.
        await own.RunAsync("server-2", "phase", "rotate-encryption-key");

        string[] files = [own.PathOn("server-1", "endpoints.json"), own.PathOn("server-1", "admin.conf"), own.PathOn("worker-1", "endpoints.json")];
        await LabFixture.EventuallyAsync("the former address is forgotten", TimeSpan.FromMinutes(2), () =>
        {
            var stale = Array.FindAll(files, file => File.ReadAllText(file).Contains($"{own.AddressOf("server-2")}:6443", StringComparison.Ordinal));
            return Task.FromResult((stale.Length == 0, string.Join(", ", stale)));
        });

        static List<string> Of(JsonElement status, string list, string field) => [.. status.GetProperty(list).EnumerateArray().Select(e => e.GetProperty(field).ToString())];
    }
}
