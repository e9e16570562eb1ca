using Trireme.Chaos.Faults;
using Trireme.Chaos.Faults.Situations;
using Trireme.Cluster.Supervision;
using static Trireme.Api.NodeProblems;
using Injection = System.Func<
    Trireme.Chaos.Faults.Strike,
    System.Threading.CancellationToken,
    System.Threading.Tasks.Task
>;

namespace Trireme.Chaos.Matrix;

/// <summary>The cells in the order in which they run, with the recovery times that the manual promises.</summary>
internal sealed class CellTable(SituationContext context, Shop shop)
{
    public const string Replica = "replica";

    // Two full periods, so that a pause of a recurring fault is not taken for a recovery.
    private const double RecurringSeconds = 4 * PartFaults.FlapSeconds;

    private static readonly Dictionary<string, RecoveryLimit> s_limits = new()
    {
        ["disk-failing"] = new(60, ShopClients.Usual),
        ["runtime-hung"] = new(90, ShopClients.Usual),
        ["kubelet-failing"] = new(90, ShopClients.Database),
        ["link-hung"] = new(20, ShopClients.Database),
        ["link-between-others"] = new(20, ShopClients.Database),
        ["link-forward-drop"] = new(10, ShopClients.Service, ShopClients.Ingress),
        ["link-large-packets"] = new(10, ShopClients.Service, ShopClients.Ingress),
        ["replica-hung"] = new(10, ShopClients.Ingress),
        ["replica-failing"] = new(10, ShopClients.Ingress),
        ["mds-machine-dies"] = new(30, ShopClients.Files),
    };

    private readonly PartFaults _faults = new(context);

    public IEnumerable<Cell> Cells()
    {
        Cell[] cells =
        [
            .. ReplicaCells(),
            .. DnsCells().Select(WithLocalDns),
            .. ComponentCells("proxy", MachineComponents.Proxy, "proxy", Api.NodeProblems.Dns).Select(WithLocalDns),
            .. ComponentCells("kubelet", MachineComponents.Kubelet, "kubelet").Select(WithDatabaseCrash),
            .. ComponentCells("runtime", MachineComponents.Containerd, "containerd", Runtime).Select(WithDatabaseCrash),
            .. ProcessCells("volume", "the volume's Ceph client", _faults.VolumeClients, [Volume, "Ceph client"]),
            .. ComponentCells("osd", PartFaults.Osd, "osd", Api.NodeProblems.Storage),
            .. LinkCells(),
            .. DiskCells(),
            new("mds", "machine-dies", "the active CephFS metadata server's machine loses power", _faults.CutPowerAsync)
            {
                Clients = [.. ShopClients.Usual, ShopClients.Files],
                Causes = ["NodeLost", "NoFaultTolerance"],
                AimAsync = new MetadataServers(context, shop).AimAsync,
            },
        ];
        return cells.Select(cell => cell with { Limit = s_limits.GetValueOrDefault(cell.Name) });
    }

    private IEnumerable<Cell> ReplicaCells() =>
        Row(
                Replica,
                ["ReplicaFailing"],
                ("a ready replica of the shop answers nothing", shop.Misbehave(Cell.Hung)),
                ("a ready replica of the shop takes 1 to 5 s", shop.Misbehave(Cell.Slow)),
                ("a ready replica of the shop answers 500", shop.Misbehave(Cell.Failing))
            )
            // A Service forwards packets and cannot see what a replica answers.
            .Select(cell => cell with { Clients = [ShopClients.Ingress], AimAsync = shop.ReplaceReplicaAsync });

    private IEnumerable<Cell> DnsCells() =>
        Row(
            "dns",
            [Api.NodeProblems.Dns],
            ("queries to the node's DNS server vanish", _faults.FilterDns(100, reject: false)),
            ("half of the queries to the node's DNS server need a retry", _faults.FilterDns(50, reject: false)),
            ("queries to the node's DNS server are refused", _faults.FilterDns(100, reject: true))
        );

    private IEnumerable<Cell> DiskCells() =>
        Row(
                "disk",
                [Disk],
                ("writes to the data disk hang", _faults.OnDisk("disk-stalled")),
                ("the data disk takes a few writes a second", _faults.OnDisk("disk-slow")),
                ("the data disk turns read-only", _faults.OnDisk("disk-read-only"))
            )
            .Select(cell => cell with { PrepareLabAsync = _faults.GiveDisksAsync });

    private IEnumerable<Cell> LinkCells()
    {
        string[] causes = [Network, Api.NodeProblems.Storage];
        Cell[] cells =
        [
            .. Row(
                "link",
                causes,
                ("the link to one other node drops everything", _faults.OnLink("partition-bridge")),
                ("the node's packets are delayed", _faults.OnLink("packet-delay")),
                ("some of the node's packets are lost", _faults.OnLink("packet-loss"))
            ),
            new("link", "between-others", "the link between two other nodes drops everything", _faults.CutOthersAsync)
            {
                Causes = causes,
            },
            new("link", "forward-drop", "the FORWARD policy becomes DROP", _faults.DropForwardedAsync)
            {
                Causes = ["forward"],
                MustNameCause = true,
            },
            new("link", "large-packets", "packets over 1400 bytes vanish", _faults.DropLargePacketsAsync)
            {
                Causes = ["MTU", "large"],
                MustNameCause = true,
            },
        ];

        // OSDs that cannot reach each other go down and come back, so stalls recur.
        return cells.Select(cell => cell with { StableSeconds = RecurringSeconds });
    }

    private IEnumerable<Cell> ComponentCells(string part, string component, params string[] causes) =>
        ProcessCells(part, component, machine => _faults.ProcessesOf(machine, component), causes);

    private IEnumerable<Cell> ProcessCells(string part, string name, Func<string, List<int>> find, string[] causes) =>
        Row(
            part,
            causes,
            ($"{name} freezes", _faults.Freeze(find)),
            ($"{name} gets 1 % of a CPU", _faults.Throttle(find)),
            ($"{name} is killed whenever it starts", _faults.KeepKilling(find))
        );

    private IEnumerable<Cell> Row(
        string part,
        string[] causes,
        (string Text, Injection Inject) hung,
        (string Text, Injection Inject) slow,
        (string Text, Injection Inject) failing
    )
    {
        Cell[] cells =
        [
            new(part, Cell.Hung, hung.Text, hung.Inject),
            new(part, Cell.Slow, slow.Text, slow.Inject),
            new(part, Cell.Failing, failing.Text, failing.Inject),
            new(part, Cell.Flapping, $"{hung.Text}, on and off", PartFaults.Flap(hung.Inject, context.Time))
            {
                StableSeconds = RecurringSeconds,
            },
        ];
        return cells.Select(cell => cell with { Causes = causes });
    }

    // After an earlier cell, the node's DNS server may still be bypassed, and its failure would affect nobody.
    private Cell WithLocalDns(Cell cell)
    {
        return cell with { AimAsync = AimAsync };

        async Task<string> AimAsync(CancellationToken stop)
        {
            var machine = await shop.NodeOfAsync(ShopClients.Database, stop);
            var family = context.Lab.Spec.Addresses.IsIPv6 ? "ip6" : "ip";
            var script = $"for name in held failed silent; do nft flush set {family} trireme-dns $name; done";
            await context.ShellAsync(machine, script, stop);
            return machine;
        }
    }

    // Running containers need neither the kubelet nor the runtime, so clients notice only when one must restart.
    private Cell WithDatabaseCrash(Cell cell)
    {
        return cell with { Description = $"{cell.Description}, and the database crashes", InjectAsync = InjectAsync };

        async Task InjectAsync(Strike strike, CancellationToken stop)
        {
            await cell.InjectAsync(strike, stop);
            await _faults.KillDatabaseAsync(strike, stop);
        }
    }
}
