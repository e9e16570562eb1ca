using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Component.Kernel;
using Trireme.Primitives;

namespace Trireme.Cluster.VirtualIp;

/// <summary>
/// The virtual address on the loopback interface: this machine answers to it without announcing it, and only those whom no holder answers
/// (<see cref="NeighbourRules"/>). It stands apart from the same address on the network's interface, which is keepalived's.
/// </summary>
internal sealed class SilentAddress(IPAddress address, IPAddress own, KernelMonitor kernel, TimeProvider time, ILogger logger)
{
    private readonly DriftWatch _table = kernel.WatchTable(NeighbourRules.Table);
    private readonly DriftWatch _routing = kernel.WatchRouting();
    private bool? _held; // null until the first call: an earlier supervisor may have left it
    private readonly Backoff _retries = new(TimeSpan.FromSeconds(1), TimeSpan.FromMinutes(1));
    private (long At, TimeSpan Pause, bool Silent)? _refusal;
    private string? _complaint; // told already

    public async Task AddAsync(CancellationToken cancellationToken)
    {
        // Rules before the address: without them it would take clients away from who holds it.
        if (!await RestrictAsync(silent: true, cancellationToken))
        {
            return;
        }

        if (_routing.TakeDrift() || _held != true)
        {
            // Adding what is there fails, and is as good.
            await NetworkTool.RunAsync("ip", ["addr", "add", Prefix, "dev", "lo"], null, cancellationToken);
        }

        if (_held != true)
        {
            _held = true;
            logger.LogWarning("This server may not hold {Address}: answering on it without announcing it, in case no other server does", address);
        }
    }

    public async Task RemoveAsync(CancellationToken cancellationToken)
    {
        if (_held != false)
        {
            // Removing what is not there fails, and is as good.
            await NetworkTool.RunAsync("ip", ["addr", "del", Prefix, "dev", "lo"], null, cancellationToken);
            _held = false;
        }

        await RestrictAsync(silent: false, cancellationToken);
    }

    private string Prefix => $"{address}/{(address.AddressFamily == System.Net.Sockets.AddressFamily.InterNetwork ? 32 : 128)}";

    private async Task<bool> RestrictAsync(bool silent, CancellationToken cancellationToken)
    {
        if (_refusal is var (at, pause, wasSilent) && wasSilent == silent && time.GetElapsedTime(at) < pause)
        {
            return false;
        }

        if (NeighbourRules.Script(address, own, silent) is not { } script
            || await _table.EnsureAsync(script, rules => NetworkTool.RunAsync("nft", ["-f", "-"], rules, cancellationToken)) is not { } complaint)
        {
            (_complaint, _refusal) = (null, null);
            _retries.Reset();
            return true;
        }

        _refusal = (time.GetTimestamp(), _retries.Next(), silent);
        if (complaint != _complaint)
        {
            logger.LogWarning("Failed to apply the ARP rules for {Address}: {Reason}", address, complaint);
        }

        _complaint = complaint;
        return false;
    }
}
