using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Trireme.Api.Balancers;
using Trireme.Api.Validation;
using Trireme.Primitives;
using Trireme.Primitives.Processes;
using Trireme.Proxy.Nftables;
using Trireme.Proxy.PodNetwork;
using Trireme.Proxy.Services;

namespace Trireme.Proxy;

/// <summary>What the proxy changes on its host; replaced in tests. A program that is missing is a complaint, not an exception.</summary>
public interface IHostTools
{
    /// <summary>Feeds a script to <c>nft -f -</c>.</summary>
    /// <returns>Null when it was applied, else nft's first complaint; then nothing of it was applied.</returns>
    Task<string?> ApplyRulesAsync(string script, CancellationToken cancellationToken);

    /// <summary>Whether the table is there and packets pass through it: others flush what they did not make.</summary>
    Task<bool> HasRulesAsync(CancellationToken cancellationToken);

    /// <summary>Names of the chains and sets that the table has; none when there is no table.</summary>
    Task<IReadOnlyCollection<string>> ReadDefinitionsAsync(CancellationToken cancellationToken);

    /// <summary>Feeds commands to <c>ip -batch -</c>, going on after one that fails.</summary>
    /// <returns>Null when all were applied, else the first complaint.</returns>
    Task<string?> ApplyRoutesAsync(string batch, CancellationToken cancellationToken);

    /// <summary>The proxy's routes in the kernel, range to gateway; null when they cannot be told.</summary>
    Task<IReadOnlyDictionary<IPNetwork, IPAddress>?> ReadRoutesAsync(CancellationToken cancellationToken);

    /// <summary>The addresses in <see cref="LoadBalancers.RouteTable"/>, as far as they can be told.</summary>
    Task<IReadOnlyList<IPAddress>> ReadOfferedAsync(CancellationToken cancellationToken);

    /// <summary>The UDP flows that the kernel knows; none when they cannot be told.</summary>
    Task<IReadOnlyCollection<UdpFlow>> ReadFlowsAsync(CancellationToken cancellationToken);

    /// <summary>Forgets flows alike; without it a client that keeps its port keeps sending where they lead.</summary>
    Task ForgetFlowsAsync(UdpFlow flow, CancellationToken cancellationToken);

    /// <summary>Lets the kernel forward packets, and show bridged ones to the rules.</summary>
    Task EnableForwardingAsync(CancellationToken cancellationToken);

    /// <summary>Whether what <see cref="EnableForwardingAsync"/> could switch on is still so.</summary>
    bool IsForwarding();
}

/// <summary>The real host.</summary>
public sealed class HostTools(ILogger<HostTools> logger) : IHostTools
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(1);

    // A script may hold every rule of a large cluster. Killed too early, it would never be applied.
    private static readonly TimeSpan s_scriptTimeout = TimeSpan.FromMinutes(5);

    private IReadOnlyList<string> _switchedOn = [];
    private bool _flowsFailed;

    /// <summary>The families that pods have; nothing of another is looked at or changed.</summary>
    public IReadOnlyList<AddressFamily> Families { get; init; } = [AddressFamily.InterNetwork];

    public async Task<string?> ApplyRulesAsync(string script, CancellationToken cancellationToken) =>
        (await RunAsync("nft", ["-f", "-"], script, cancellationToken)).Complaint;

    public async Task<bool> HasRulesAsync(CancellationToken cancellationToken)
    {
        var chain = await ListAsync("nft", f => ["list", "chain", TableFamily.Of(f).Ip, Ruleset.Table, "translate"], cancellationToken);
        return chain.Complaint is null && chain.Output.AsSpan().Count("@services") == Families.Count;
    }

    public async Task<IReadOnlyCollection<string>> ReadDefinitionsAsync(CancellationToken cancellationToken)
    {
        var table = await ListAsync("nft", f => ["-t", "list", "table", TableFamily.Of(f).Ip, Ruleset.Table], cancellationToken);
        return table.Complaint is null ? Ruleset.NamesIn(table.Output) : [];
    }

    public async Task<string?> ApplyRoutesAsync(string batch, CancellationToken cancellationToken) =>
        (await RunAsync("ip", ["-force", "-batch", "-"], batch, cancellationToken)).Complaint;

    public async Task<IReadOnlyDictionary<IPNetwork, IPAddress>?> ReadRoutesAsync(CancellationToken cancellationToken)
    {
        var routes = await ListAsync("ip", f => [f == AddressFamily.InterNetwork ? "-4" : "-6", "route", "show", "proto", NodeRoutes.Protocol], cancellationToken);
        return routes.Complaint is null ? NodeRoutes.Parse(routes.Output) : null;
    }

    public async Task<IReadOnlyList<IPAddress>> ReadOfferedAsync(CancellationToken cancellationToken)
    {
        // It complains of a table that has never had a route.
        var (_, routes) = await ListAsync("ip", f => [f == AddressFamily.InterNetwork ? "-4" : "-6", "route", "show", "table", LoadBalancers.RouteTable], cancellationToken);
        return [.. routes.Split('\n').Select(line => line.Split(' ') is ["unreachable", var text, ..] && AddressRules.TryParse(text, out var address) ? address : null).OfType<IPAddress>()];
    }

    public async Task<IReadOnlyCollection<UdpFlow>> ReadFlowsAsync(CancellationToken cancellationToken)
    {
        var flows = await ListAsync("conntrack", f => ["-L", "-f", f.Name().ToLowerInvariant(), "-p", "udp"], cancellationToken);
        if (flows.Complaint is { } complaint)
        {
            if (!_flowsFailed)
            {
                logger.LogWarning("Failed to delete stale UDP conntrack entries: {Reason}", complaint);
            }

            _flowsFailed = true;
            return [];
        }

        _flowsFailed = false;
        return UdpFlow.Parse(flows.Output);
    }

    public async Task ForgetFlowsAsync(UdpFlow flow, CancellationToken cancellationToken)
    {
        // Its failure means that there is no such flow any more.
        string[] arguments =
        [
            "-D", "-p", "udp", "--orig-dst", flow.Destination.ToString(), "--orig-port-dst", flow.Port.ToString(CultureInfo.InvariantCulture), "--reply-src", flow.Backend.ToString(),
            "--reply-port-src", flow.BackendPort.ToString(CultureInfo.InvariantCulture),
        ];
        _ = await RunAsync("conntrack", arguments, null, cancellationToken);
    }

    public async Task EnableForwardingAsync(CancellationToken cancellationToken)
    {
        // Without it packets between two pods of a bridge never pass the rules: the answer of a pod to its neighbour does not come from the service then.
        // The kernel may have it built in, and a machine without modprobe may have loaded it already: the setting below tells.
        _ = await RunAsync("modprobe", ["br_netfilter"], null, cancellationToken);
        foreach (var (setting, value) in Families.SelectMany(Forwarding.Settings))
        {
            try
            {
                await File.WriteAllTextAsync(setting, value, cancellationToken);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                logger.LogWarning("Failed to write {Setting}: {Reason}", setting, e.Message);
            }
        }

        _switchedOn = [.. Families.SelectMany(Forwarding.Switches).Where(Forwarding.IsOn)];
    }

    public bool IsForwarding() => _switchedOn.All(Forwarding.IsOn);

    /// <summary>What a program lists for each of the families, as one text.</summary>
    private async Task<(string? Complaint, string Output)> ListAsync(string program, Func<AddressFamily, string[]> arguments, CancellationToken cancellationToken)
    {
        var lists = await Task.WhenAll(Families.Select(family => RunAsync(program, arguments(family), null, cancellationToken)));
        return (lists.Select(list => list.Complaint).FirstOrDefault(complaint => complaint is not null), string.Concat(lists.Select(list => list.Output)));
    }

    internal static async Task<(string? Complaint, string Output)> RunAsync(string program, string[] arguments, string? input, CancellationToken cancellationToken)
    {
        var child = new ChildProcess(program, arguments, input is null ? s_timeout : s_scriptTimeout) { Input = input };
        var result = await child.RunAsync(cancellationToken);
        return result is { Succeeded: false, Errors: "" }
            ? ($"{program} exited with code {result.ExitCode}", result.Output)
            : (result.FirstErrorLine, result.Output);
    }
}
