using Trireme.Ceph.Mounts;
using Trireme.Chaos.Evidence;
using Trireme.Chaos.Faults;
using Trireme.Chaos.Faults.Situations;
using Trireme.Component.Lifetime;
using Trireme.Lab.Cables;
using Trireme.Lab.Machines;
using Injection = System.Func<
    Trireme.Chaos.Faults.Strike,
    System.Threading.CancellationToken,
    System.Threading.Tasks.Task
>;

namespace Trireme.Chaos.Matrix;

/// <summary>The lab's faults, each followed by a check that it took effect.</summary>
internal sealed class PartFaults(SituationContext context)
{
    public const string Osd = "ceph-osd";

    /// <summary>A flapping fault is on for this long, and then off for as long.</summary>
    public const double FlapSeconds = 10;

    private const int DnsPort = 53;

    private static readonly TimeSpan s_effectTimeout = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan s_writeTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_killInterval = TimeSpan.FromMilliseconds(300);

    private readonly CableFaults _cables = new(context.Lab.Spec);
    private readonly Dictionary<string, Fault> _ordinary = DiskFaults
        .Of(context.Lab)
        .Concat(MachineFaults.Of(context.Lab))
        .Concat(NetworkFaults.Of(context.Lab, context.Time))
        .ToDictionary(fault => fault.Name);

    public static Injection Flap(Injection inject, TimeProvider time) =>
        async (strike, stop) =>
        {
            var seed = strike.Random.Next();
            var round = NewRound();
            strike.OnUndo(() => round.UndoAsync());
            await inject(round, stop);
            Repeat(strike, async end =>
            {
                await Task.Delay(TimeSpan.FromSeconds(FlapSeconds), time, end);
                await round.UndoAsync();
                await Task.Delay(TimeSpan.FromSeconds(FlapSeconds), time, end);
                round = NewRound();
                try
                {
                    await inject(round, end);
                }
                catch (FaultMissedException missed)
                {
                    // The cluster may have stopped or moved the part.
                    strike.Note($"a repetition missed: {missed.Message}");
                }
            });

            Strike NewRound() => new(strike.Machines, strike.Before, new Random(seed));
        };

    public Task GiveDisksAsync(CancellationToken stop) => _ordinary["disk-stalled"].PrepareAsync!(stop);

    public Injection OnDisk(string fault) =>
        async (strike, stop) =>
        {
            await _ordinary[fault].InjectAsync(strike, stop);
            var machine = context.Lab.Machine(strike.Machines[0]);
            const string Write = "trap 'rm -f \"$0\"' EXIT; dd if=/dev/zero of=\"$0\" bs=4k count=32 oflag=dsync";

            // A write to a frozen disk cannot be killed. It ends with the undo.
            var file = Path.Combine(machine.DataDirectory, "chaos-write");
            var writing = machine.TryRunAsync(["/bin/sh", "-c", Write, file], CancellationToken.None);
            var first = await Task.WhenAny(writing, Task.Delay(s_writeTimeout, context.Time, stop));
            if (first == writing && (await writing).ExitCode == 0)
            {
                throw new FaultMissedException("the disk still writes promptly");
            }
        };

    public Injection OnLink(string fault) =>
        async (strike, stop) =>
        {
            await _ordinary[fault].InjectAsync(strike, stop);
            await ConfirmPacketsAsync(null, stop);
        };

    public Task CutOthersAsync(Strike strike, CancellationToken stop)
    {
        var pair = context.Nodes.Except(strike.Machines).Take(2).ToList();
        return DropAsync(strike, Way.Between(pair, pair), Frames.All, stop);
    }

    public async Task DropLargePacketsAsync(Strike strike, CancellationToken stop)
    {
        // A virtual link carries many small segments as one large packet, which a real link would not drop.
        strike.OnUndo(() => LimitSegmentsAsync(ushort.MaxValue));
        await LimitSegmentsAsync(1);
        var ways = Way.Between(strike.Machines, [.. context.Nodes, Way.Host]);
        await DropAsync(strike, ways, Frames.LongerThan(1400), stop);

        Task LimitSegmentsAsync(int count)
        {
            var script = $"ip link set eth0 gso_max_segs {count}";
            return Task.WhenAll(context.Nodes.Select(node => context.ShellAsync(node, script, CancellationToken.None)));
        }
    }

    public async Task DropForwardedAsync(Strike strike, CancellationToken stop)
    {
        var machine = context.Lab.Machine(strike.Machines[0]);
        var iptables = context.Lab.Spec.Addresses.IsIPv6 ? "ip6tables" : "iptables";
        strike.OnUndo(() => machine.RunAsync([iptables, "-P", "FORWARD", "ACCEPT"], CancellationToken.None));
        await machine.RunAsync([iptables, "-P", "FORWARD", "DROP"], stop);
        await ConfirmAsync("the policy is not DROP", IsDropAsync, stop);

        async Task<bool> IsDropAsync() =>
            (await machine.RunAsync([iptables, "-S"], stop)).Contains("-P FORWARD DROP", StringComparison.Ordinal);
    }

    public Injection FilterDns(int percent, bool reject) =>
        async (strike, stop) =>
        {
            strike.OnUndo(() => _cables.MendAsync(CancellationToken.None));
            await _cables.FilterUdpAsync(strike.Machines[0], DnsPort, percent, reject, stop);
            await ConfirmPacketsAsync(strike.Machines[0], stop);
        };

    public async Task CutPowerAsync(Strike strike, CancellationToken stop)
    {
        var processes = new MachineProcesses(context.Lab, strike.Machines[0]).Of("ceph-mds");
        await _ordinary["power-cut"].InjectAsync(strike, stop);
        await ConfirmEndedAsync(processes, stop);
    }

    /// <summary>Without their children: containerd's shims belong to the pods.</summary>
    public List<int> ProcessesOf(string machine, string component) =>
        [
            .. context
                .Lab.Machine(machine)
                .Components()
                .Where(state => state.Name.StartsWith(component, StringComparison.Ordinal))
                .Select(state => state.ProcessId)
                .OfType<int>(),
        ];

    public List<int> VolumeClients(string machine) =>
        [.. ClientDirectory.List(context.DirectoryOf(machine).Kubelet).SelectMany(client => client.FindProcesses())];

    public Injection Freeze(Func<string, List<int>> find) =>
        async (strike, stop) =>
        {
            var processes = Require(find(strike.Machines[0]));
            RelieveOnUndo(strike);
            await MachineProcesses.HaltAsync(processes, stop);
            await ConfirmAsync(
                "the process is not stopped",
                () => AllShowAsync(processes, "status", "State:\tT"),
                stop
            );
        };

    public Injection Throttle(Func<string, List<int>> find) =>
        async (strike, stop) =>
        {
            var processes = Require(find(strike.Machines[0]));
            await RelieveOnUndo(strike).SlowAsync(processes, percent: 1, stop);
            await ConfirmAsync("the process is not limited", () => AllShowAsync(processes, "cgroup", "/limited"), stop);
        };

    public Injection KeepKilling(Func<string, List<int>> find) =>
        async (strike, stop) =>
        {
            var first = Require(find(strike.Machines[0]));
            Repeat(strike, async end =>
            {
                if (find(strike.Machines[0]) is [_, ..] processes)
                {
                    // Cancelling it could leave them stopped instead of dead.
                    await MachineProcesses.KillAsync(processes, CancellationToken.None);
                }

                await Task.Delay(s_killInterval, context.Time, end);
            });
            await ConfirmEndedAsync(first, stop);
        };

    public async Task KillDatabaseAsync(Strike strike, CancellationToken stop)
    {
        var argument = ShopObjects.Argument(ShopClients.Database);
        var pods = new MachineProcesses(context.Lab, strike.Machines[0]).OfPods;
        var processes = Require([.. pods.Where(process => Shows(process, "cmdline", argument))]);
        await MachineProcesses.KillAsync(processes, CancellationToken.None);
        await ConfirmEndedAsync(processes, stop);
    }

    // A round's failure is thrown by the undo, so a fault that stopped early cannot pass.
    private static void Repeat(Strike strike, Func<CancellationToken, Task> round)
    {
        var end = new CancellationTokenSource();
        var repeating = Loops.RunTogetherAsync(end.Token, async stop =>
        {
            while (true)
            {
                await round(stop);
            }
        });
        strike.OnUndo(async () =>
        {
            using (end)
            {
                await end.CancelAsync();
                await repeating;
            }
        });
    }

    private static List<int> Require(List<int> processes) =>
        processes.Count > 0 ? processes : throw new FaultMissedException("the process is not running");

    private static Task<bool> AllShowAsync(List<int> processes, string file, string text) =>
        Task.FromResult(processes.TrueForAll(process => Shows(process, file, text)));

    private static bool Shows(int process, string file, string text)
    {
        try
        {
            return File.ReadAllText($"/proc/{process}/{file}").Contains(text, StringComparison.Ordinal);
        }
        catch (IOException)
        {
            return false; // It has exited.
        }
    }

    private MachineProcesses RelieveOnUndo(Strike strike)
    {
        var machine = new MachineProcesses(context.Lab, strike.Machines[0]);
        strike.OnUndo(() => machine.RelieveAsync(CancellationToken.None));
        return machine;
    }

    private async Task DropAsync(Strike strike, IEnumerable<Way> ways, Frames frames, CancellationToken stop)
    {
        strike.OnUndo(() => _cables.PassAsync(CancellationToken.None));
        await _cables.DropAsync(ways, frames, stop);
        await ConfirmPacketsAsync(null, stop);
    }

    private Task ConfirmPacketsAsync(string? machine, CancellationToken stop) =>
        ConfirmAsync("no packet was affected", () => _cables.HasMatchedAsync(machine, stop), stop);

    // A zombie has no memory.
    private Task ConfirmEndedAsync(IReadOnlyList<int> processes, CancellationToken stop) =>
        ConfirmAsync(
            "the process is still running",
            () => Task.FromResult(!processes.Any(process => Shows(process, "status", "VmSize:"))),
            stop
        );

    private async Task ConfirmAsync(string otherwise, Func<Task<bool>> holds, CancellationToken stop)
    {
        if (await Attempt.UntilAsync(holds, s_effectTimeout, context.Time, stop) is (false, var why))
        {
            throw new FaultMissedException(otherwise + why);
        }
    }
}
