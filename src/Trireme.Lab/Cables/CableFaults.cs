using System.Net.NetworkInformation;
using Trireme.Lab.Network;

namespace Trireme.Lab.Cables;

/// <summary>What can be wrong with the cables of a lab. Nobody is told: frames vanish or come late, and that is all.</summary>
/// <remarks>All of it is in the lab's namespaces and found by name: it goes with them, and <see cref="MendAsync"/> also takes back what another program has done.</remarks>
public sealed class CableFaults(LabSpec lab)
{
    private const string SwitchTable = "bridge faults";
    private const string DistanceTable = "bridge distance";
    private const string MachineTable = "inet trireme-lab-faults";

    private readonly LabNetwork _network = new(lab);

    private string Switch => FileOf("switch");

    /// <summary>Lets frames vanish in the switch, all ways at the same moment, until <see cref="PassAsync"/>.</summary>
    /// <exception cref="LabException">The lab has no such machine, or no switch.</exception>
    public Task DropAsync(IEnumerable<Way> ways, Frames frames, CancellationToken cancellationToken)
    {
        var pairs = string.Join(", ", ways.Select(w => $"\"{PortOf(w.From)}\" . \"{PortOf(w.To)}\""));
        return FilterAsync(Switch, Chain(SwitchTable, "forward", frames.Matches.Select(match => $"iifname . oifname {{ {pairs} }} {match} counter drop")), cancellationToken);
    }

    /// <summary>Leads all that a machine sends through this process, until <see cref="PassAsync"/>. Without the relay the machine is mute until then.</summary>
    /// <returns>The relay, at work. Dispose it after <see cref="PassAsync"/>.</returns>
    /// <exception cref="LabException">The lab has no such machine, or it is off.</exception>
    public async Task<FrameRelay> RelayAsync(string machine, Lateness lateness, Random random, TimeProvider time, CancellationToken cancellationToken)
    {
        var port = PortOf(machine);
        var mark = lab.Machines.TakeWhile(m => m.Name != port).Count() + 1;
        var relay = new FrameRelay(Switch, port, mark, lateness, random, time);
        try
        {
            // The switch takes what the relay sends for its own, and would flood it to the sender too.
            var rules = Chain(SwitchTable, "forward", [$"iifname \"{port}\" counter drop"]) + Chain(SwitchTable, "output", [$"oifname \"{port}\" meta mark {mark} drop"]);
            await FilterAsync(Switch, rules, cancellationToken);
            return relay;
        }
        catch
        {
            await relay.DisposeAsync();
            throw;
        }
    }

    /// <summary>Delays what a machine sends to these others, until <see cref="MendAsync"/>. Without a relay, that is lost meanwhile.</summary>
    /// <returns>The relay, at work. A power cut of the machine needs a new one.</returns>
    /// <exception cref="LabException">The machine is off.</exception>
    public async Task<FrameRelay> DelayAsync(LabMachine machine, IEnumerable<LabMachine> targets, TimeSpan delay, TimeProvider time, CancellationToken cancellationToken)
    {
        var addresses = targets.Select(_network.MacOf).ToList();
        var rule = $"iifname \"{machine.Name}\" ether daddr {{ {string.Join(", ", addresses)} }} drop";
        await FilterAsync(Switch, Chain(DistanceTable, "forward", [rule]), cancellationToken);
        var lateness = new Lateness(100, delay) { Destinations = [.. addresses.Select(address => PhysicalAddress.Parse(address).GetAddressBytes())] };
        return new FrameRelay(Switch, machine.Name, mark: 0, lateness, new Random(0), time);
    }

    /// <summary>Undoes every <see cref="DropAsync"/> and <see cref="RelayAsync"/>.</summary>
    public Task PassAsync(CancellationToken cancellationToken) => FilterAsync(Switch, Removal(SwitchTable), cancellationToken);

    /// <summary>Lets a machine's cable carry no more than this in each direction. What would wait for more than half a second is lost.</summary>
    /// <exception cref="LabException">The lab has no such machine, or it is off.</exception>
    public async Task NarrowAsync(string machine, int kilobitsPerSecond, CancellationToken cancellationToken)
    {
        foreach (var (space, device) in EndsOf(machine))
        {
            await HostCommand.RunAsync(
                "nsenter", ["--net=" + space, "tc", "qdisc", "replace", "dev", device, "root", "tbf", "rate", $"{kilobitsPerSecond}kbit", "burst", "4kb", "latency", "500ms"], cancellationToken);
        }
    }

    /// <summary>Lets nothing on a machine reach a port of TCP, there or anywhere. Others still reach that port on the machine.</summary>
    /// <exception cref="LabException">The lab has no such machine, or it is off.</exception>
    public Task BlockAsync(string machine, int port, CancellationToken cancellationToken) => FilterAsync(
        FileOf(PortOf(machine)), Chain(MachineTable, "output", [$"tcp dport {port} drop"]) + Chain(MachineTable, "input", [$"tcp sport {port} drop"]), cancellationToken);

    /// <summary>Replaces the machine's own faults: it applies an nft rule to what each sender sends or forwards. That also hits delayed frames.</summary>
    /// <exception cref="LabException">The lab has no such machine, or it is off.</exception>
    public Task FilterArrivalsAsync(string machine, IEnumerable<(LabMachine Sender, string Rule)> filters, CancellationToken cancellationToken)
    {
        var rules = filters.Select(filter => $"ether saddr {_network.MacOf(filter.Sender)} {filter.Rule}");
        return FilterAsync(FileOf(PortOf(machine)), Removal(MachineTable) + Chain(MachineTable, "prerouting", rules), cancellationToken);
    }

    /// <summary>Drops or rejects a share of the packets for a UDP port of the machine itself.</summary>
    /// <exception cref="LabException">The lab has no such machine, or it is off.</exception>
    public Task FilterUdpAsync(string machine, int port, int percent, bool reject, CancellationToken cancellationToken)
    {
        var rule = $"udp dport {port} numgen random mod 100 <= {percent - 1} counter {(reject ? "reject" : "drop")}";
        return FilterAsync(FileOf(PortOf(machine)), Chain(MachineTable, "input", [rule]), cancellationToken);
    }

    /// <summary>Whether <see cref="FilterUdpAsync"/> has hit a packet; without a machine, whether the switch has.</summary>
    /// <exception cref="LabException">There is no such fault.</exception>
    public async Task<bool> HasMatchedAsync(string? machine, CancellationToken cancellationToken)
    {
        var (space, table) = machine is null ? (Switch, SwitchTable) : (FileOf(PortOf(machine)), MachineTable);
        var rules = await FilterAsync(space, $"list table {table}\n", cancellationToken);
        return rules.Split("counter packets ").Skip(1).Any(count => !count.StartsWith('0'));
    }

    /// <summary>Takes back everything. Does nothing where nothing is.</summary>
    /// <exception cref="LabException">The lab has no switch.</exception>
    public Task MendAsync(CancellationToken cancellationToken) =>
        Task.WhenAll([
            FilterAsync(Switch, Removal(SwitchTable) + Removal(DistanceTable), cancellationToken),
            .. lab.Machines.Where(m => File.Exists(FileOf(m.Name))).Select(m => MendMachineAsync(m.Name, cancellationToken)),
        ]);

    private async Task MendMachineAsync(string machine, CancellationToken cancellationToken)
    {
        await FilterAsync(FileOf(machine), Removal(MachineTable), cancellationToken);
        foreach (var (space, device) in EndsOf(machine))
        {
            if ((await HostCommand.RunAsync("nsenter", ["--net=" + space, "tc", "qdisc", "show", "dev", device, "root"], cancellationToken)).StartsWith("qdisc tbf", StringComparison.Ordinal))
            {
                await HostCommand.RunAsync("nsenter", ["--net=" + space, "tc", "qdisc", "del", "dev", device, "root"], cancellationToken);
            }
        }
    }

    private (string Namespace, string Device)[] EndsOf(string machine) => [(Switch, PortOf(machine)), (FileOf(machine), "eth0")];

    private string PortOf(string end) => end == Way.Host ? end : lab.Machine(end).Name;

    private string FileOf(string machine) => LabNetwork.FileOf(_network.NamespaceOf(machine));

    private static string Chain(string table, string hook, IEnumerable<string> rules) =>
        $"table {table} {{\n chain {hook} {{\n type filter hook {hook} priority 0;\n {string.Join('\n', rules)}\n }}\n}}\n";

    // Adding first makes deleting a table that is not there no error.
    private static string Removal(string table) => $"add table {table}\ndelete table {table}\n";

    private static Task<string> FilterAsync(string space, string script, CancellationToken cancellationToken) =>
        HostCommand.RunAsync("nsenter", ["--net=" + space, "nft", "-f", "-"], cancellationToken, script);
}
