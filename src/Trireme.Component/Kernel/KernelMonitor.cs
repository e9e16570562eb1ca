using System.Text;
using Microsoft.Extensions.Logging;

namespace Trireme.Component.Kernel;

/// <summary>Counts changes to nftables tables and to routing, from the kernel's notifications. Thread-safe.</summary>
/// <remarks>
/// Asking for a count costs one system call while nothing changes, however large the tables are. The owner of a
/// table subtracts its own transactions (<see cref="DriftWatch"/>), so any edit by another program shows.
/// </remarks>
public sealed class KernelMonitor : IDisposable
{
    // From linux/netlink.h, rtnetlink.h, netfilter/nfnetlink.h and netfilter/nf_tables.h.
    private const int NetlinkRoute = 0;
    private const int NetlinkNetfilter = 12;
    private const uint LinkAndRouteGroups = 0x1 | 0x40 | 0x400;
    private const uint NftablesGroup = 1 << 6;
    private const ushort NewGeneration = (10 << 8) | 15;
    private const int NetfilterHeaderLength = 4;
    private const ushort TableAttribute = 1;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, long> _transactions = [];
    private readonly HashSet<string> _inTransaction = [];
    private NetlinkSubscription? _nftables;
    private NetlinkSubscription? _routing;
    private long _routingChanges;
    private int _writers;
    private volatile bool _isReliable;

    private KernelMonitor() { }

    /// <summary>How often owners ask. It also limits how fast they compete with a program that keeps undoing them.</summary>
    public static TimeSpan PollInterval { get; } = TimeSpan.FromSeconds(1);

    /// <summary>A monitor that never reports a change.</summary>
    public static KernelMonitor Disabled { get; } = new();

    /// <summary>Whether every change is reported. If not, owners have to poll the kernel's state.</summary>
    public bool IsReliable => _isReliable;

    /// <summary>How often owners read the kernel's state without a reported change, which takes a child process.</summary>
    public TimeSpan ResyncInterval => IsReliable ? TimeSpan.FromMinutes(30) : TimeSpan.FromSeconds(15);

    /// <summary>Subscribes in the network namespace of the calling thread, unless the operator has opted out.</summary>
    public static KernelMonitor Open(bool isEnabled, ILogger logger)
    {
        var monitor = new KernelMonitor();
        try
        {
            if (isEnabled)
            {
                monitor._routing = new NetlinkSubscription(NetlinkRoute, LinkAndRouteGroups, 64 << 10);
                monitor._nftables = new NetlinkSubscription(NetlinkNetfilter, NftablesGroup, 16 << 20);
                monitor._isReliable = true;
            }
        }
        catch (IOException e)
        {
            logger.LogWarning("Cannot watch for changes to the firewall and routes: {Reason}", e.Message);
        }

        return monitor;
    }

    /// <summary>Watches the tables of this name in all families.</summary>
    public DriftWatch WatchTable(string name) => new(this, () => CountTransactions(name));

    /// <summary>Watches all links, addresses and routes. Every address has a local route.</summary>
    public DriftWatch WatchRouting() => new(this, CountRoutingChanges);

    public void Dispose()
    {
        lock (_lock)
        {
            _nftables?.Dispose();
            _routing?.Dispose();
            (_nftables, _routing) = (null, null);
        }
    }

    internal void BeginWrite() => Interlocked.Increment(ref _writers);

    internal void EndWrite() => Interlocked.Decrement(ref _writers);

    private long CountRoutingChanges()
    {
        lock (_lock)
        {
            // Lost messages do not matter: those that filled the queue are counted.
            _ = _routing?.Drain((_, _) => _routingChanges++);
            return _routingChanges;
        }
    }

    private long CountTransactions(string table)
    {
        lock (_lock)
        {
            _transactions.TryAdd(table, 0);
            if (_nftables?.Drain(OnNftablesMessage) == false)
            {
                _inTransaction.Clear();

                // Any table may have changed. But if our own write overflowed the queue, a rewrite would do so again.
                if (Volatile.Read(ref _writers) == 0)
                {
                    _transactions.Keys.ToList().ForEach(name => _transactions[name]++);
                }
                else
                {
                    _isReliable = false;
                }
            }

            return _transactions[table];
        }
    }

    // Messages about tables, chains, rules, sets and elements all name their table in the same attribute.
    private void OnNftablesMessage(ushort type, ReadOnlySpan<byte> payload)
    {
        if (type == NewGeneration)
        {
            _inTransaction.Clear();
        }
        else if (payload.Length > NetfilterHeaderLength)
        {
            var name = NetlinkSubscription.FindAttribute(payload[NetfilterHeaderLength..], TableAttribute);
            var table = Encoding.UTF8.GetString(name).TrimEnd('\0');
            if (_transactions.TryGetValue(table, out var count) && _inTransaction.Add(table))
            {
                _transactions[table] = count + 1;
            }
        }
    }
}
