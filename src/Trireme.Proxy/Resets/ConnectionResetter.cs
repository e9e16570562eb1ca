using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Pods;
using Trireme.Api.Validation;
using Trireme.Client.Informers;
using Trireme.Primitives;
using Trireme.Proxy.Services;

namespace Trireme.Proxy.Resets;

/// <summary>Ends TCP connections through services to backends that will never answer, so that no client waits for them.</summary>
/// <remarks>
/// A backend is suspect when it is in no slice of its service, or when its node is silent; never for being unready or terminating. What the API says is not enough: a
/// pod that lost a label still works, and so do the pods of a node whose kubelet is gone. So after a moment the backend is tried, see <see cref="IsLostAsync"/>.
/// Only connections through the service itself are ended: whoever writes a slice may name any address in it.
/// </remarks>
/// <param name="options">How to run.</param>
/// <param name="slices">The endpoints.</param>
/// <param name="nodes">The nodes.</param>
/// <param name="rules">The rules in force; null while there are none.</param>
/// <param name="host">The connections.</param>
/// <param name="policy">Whose connections may be reset.</param>
/// <param name="time">Clock.</param>
/// <param name="logger">Log.</param>
internal sealed class ConnectionResetter(
    ProxyOptions options, ServiceSlices slices, ISharedInformer<Node> nodes, Func<IReadOnlyList<ServicePortRule>?> rules, IHostConnections host,
    ResetPolicy policy, TimeProvider time, ILogger logger)
{
    /// <summary>An endpoint that moves from one slice to another is in none for a moment, and an API server that stops listens for two seconds more.</summary>
    public static readonly TimeSpan Grace = TimeSpan.FromSeconds(3);

    /// <summary>How long a backend that takes no new connections may work on those that it has.</summary>
    public static readonly TimeSpan DrainTime = TimeSpan.FromSeconds(60);

    /// <summary>Backends that are tried in one look; the others' turn comes in the next ones.</summary>
    private const int MaxKnocks = 256;

    private static readonly TimeSpan s_sparedPeriod = TimeSpan.FromSeconds(10);

    private Dictionary<(string Service, IPEndPoint Backend), Suspect> _suspects = [];

    private enum Standing
    {
        Good,
        Left,
        OnSilentNode,
    }

    /// <summary>Looks whenever an endpoint has left or a node has fallen silent, and for as long as suspects have connections.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var wakeup = new Wakeup(time);
        slices.Informer.AddEventHandler(new ResourceEventHandler<EndpointSlice>(
            null,
            (before, after) => WakeIf(AddressesIn(before).Except(AddressesIn(after)).Any() || (after.Endpoints ?? []).Exists(e => IsSilent(e.NodeName))),
            slice => WakeIf(AddressesIn(slice).Any())));
        nodes.AddEventHandler(new ResourceEventHandler<Node>(null, (before, after) => WakeIf(after.Readiness() == "Unknown" && before.Readiness() != "Unknown")));
        await Task.WhenAll(slices.Informer.WaitForSyncAsync(cancellationToken), nodes.WaitForSyncAsync(cancellationToken));
        while (true)
        {
            var began = time.GetTimestamp();
            var next = await LookAsync(cancellationToken);

            // The kernel lists all its flows for a look: however many pods come and go, that gets a part of the time.
            await Task.Delay(TimeSpan.FromSeconds(Math.Clamp(time.GetElapsedTime(began).TotalSeconds, 1, 10)), time, cancellationToken);
            await wakeup.WaitAsync(next is { } wait ? TimeSpan.FromTicks(Math.Max(0, (wait - TimeSpan.FromSeconds(1)).Ticks)) : Timeout.InfiniteTimeSpan, cancellationToken);
        }

        void WakeIf(bool matters)
        {
            if (matters)
            {
                wakeup.Call();
            }
        }

        static IEnumerable<string> AddressesIn(EndpointSlice slice) => (slice.Endpoints ?? []).SelectMany(e => e.Addresses ?? []);
    }

    /// <summary>One look at all connections. Says when the next is due; null when nothing is suspect.</summary>
    internal async Task<TimeSpan?> LookAsync(CancellationToken cancellationToken)
    {
        if (rules() is not { } inForce)
        {
            return Grace;
        }

        var flows = await host.ReadAsync(cancellationToken);
        var ruleOf = RulesOf(flows.Count == 0 ? [] : inForce);
        var standings = new Dictionary<string, Dictionary<IPAddress, Standing>>(StringComparer.Ordinal);
        var suspects = new Dictionary<(string Service, IPEndPoint Backend), Suspect>();
        foreach (var same in flows.GroupBy(f => (Service: ruleOf(f.Destination)?.Service, f.Backend)))
        {
            if (same.Key is ({ } service, var backend) && policy.Covers(service))
            {
                var endpoints = standings.TryGetValue(service, out var known) ? known : standings[service] = StandingsIn(service);
                if (endpoints.GetValueOrDefault(backend.Address, Standing.Left) is var standing and not Standing.Good)
                {
                    var suspect = suspects[(service, backend)] = _suspects.GetValueOrDefault((service, backend)) is { } old && old.Standing == standing ? old : new(standing, time.GetTimestamp());
                    suspect.Flows = [.. same];
                }
            }
        }

        _suspects = suspects;
        var due = suspects.Where(s => WaitOf(s.Value) <= TimeSpan.Zero).OrderBy(s => s.Value.KnockedAt ?? long.MinValue).Take(MaxKnocks).ToList();
        var verdicts = await Task.WhenAll(due.Select(s => IsLostAsync(s.Key.Service, s.Key.Backend, s.Value, cancellationToken)));
        var lost = new List<TcpFlow>();
        foreach (var ((key, suspect), isLost) in due.Zip(verdicts))
        {
            if (isLost && StandingsIn(key.Service).GetValueOrDefault(key.Backend.Address, Standing.Left) != Standing.Good)
            {
                logger.LogInformation("Resetting {Count} connections of service {Service} to removed backend {Backend}", suspect.Flows.Count, key.Service, key.Backend);
                lost.AddRange(suspect.Flows);
            }
        }

        // They stay suspects: the next look shows whether they are gone, and finds those that were made meanwhile.
        if (lost.Count > 0 && await host.ResetAsync(lost, cancellationToken) is { } complaint)
        {
            logger.LogWarning("Failed to reset idle connections to a removed backend: {Reason}", complaint);
        }

        policy.Record(lost, flow => ruleOf(flow.Destination)?.Service);
        return suspects.Count == 0 ? null : suspects.Values.Min(WaitOf);
    }

    /// <summary>The rule that a destination belongs to; null for what others have translated, such as host ports.</summary>
    internal static Func<IPEndPoint, ServicePortRule?> RulesOf(IReadOnlyList<ServicePortRule> rules)
    {
        var services = new Dictionary<(IPAddress Address, int Port), ServicePortRule>();
        foreach (var rule in rules.Where(r => r.Protocol == ServiceProtocol.Tcp))
        {
            services[(AnyLike(rule.ClusterAddress), rule.NodePort)] = rule;
            foreach (var address in rule.ExternalAddresses.Append(rule.ClusterAddress))
            {
                services[(address, rule.Port)] = rule;
            }
        }

        return to => services.GetValueOrDefault((to.Address, to.Port)) ?? services.GetValueOrDefault((AnyLike(to.Address), to.Port));

        static IPAddress AnyLike(IPAddress address) => address.AddressFamily == AddressFamily.InterNetwork ? IPAddress.Any : IPAddress.IPv6Any;
    }

    /// <summary>
    /// An application's backend that accepts or refuses has a live kernel, which closes its connections when it exits. A hung API server or ingress also accepts,
    /// but then its removal from the slices is the evidence.
    /// </summary>
    private async Task<bool> IsLostAsync(string service, IPEndPoint backend, Suspect suspect, CancellationToken cancellationToken)
    {
        var knock = await host.KnockAsync(DoorOf(service, backend, suspect), cancellationToken);
        suspect.KnockedAt = time.GetTimestamp();
        suspect.RefusesSince = knock == Knock.Refused ? suspect.RefusesSince ?? suspect.KnockedAt : null;
        if (suspect.Standing == Standing.OnSilentNode)
        {
            return knock == Knock.Unanswered;
        }

        return ResetPolicy.IsBuiltIn(service)
            ? knock != Knock.Refused || time.GetElapsedTime(suspect.RefusesSince!.Value) >= DrainTime
            : knock == Knock.Unanswered && !await policy.MayBeRunningAsync(service, backend.Address, cancellationToken);
    }

    /// <summary>Of a silent node the machine is asked: a network policy may keep us from a pod that is well.</summary>
    private IPEndPoint DoorOf(string service, IPEndPoint backend, Suspect suspect) => suspect.Standing == Standing.OnSilentNode
        && slices.Of(service).SelectMany(s => s.Endpoints ?? []).FirstOrDefault(e => e.Addresses?.Contains($"{backend.Address}") == true)?.NodeName is { } name
        && nodes.Indexer.Get(null, name)?.InternalAddress() is { } machine
            ? new IPEndPoint(machine, Ports.Kubelet)
            : backend;

    private TimeSpan WaitOf(Suspect suspect) => suspect.KnockedAt is { } knocked ? s_sparedPeriod - time.GetElapsedTime(knocked) : Grace - time.GetElapsedTime(suspect.Since);

    private Dictionary<IPAddress, Standing> StandingsIn(string service)
    {
        var standings = new Dictionary<IPAddress, Standing>();
        foreach (var endpoint in slices.Of(service).SelectMany(s => s.Endpoints ?? []))
        {
            foreach (var text in endpoint.Addresses ?? [])
            {
                if (AddressRules.TryParse(text, out var address) && standings.GetValueOrDefault(address, Standing.Left) != Standing.Good)
                {
                    standings[address] = IsSilent(endpoint.NodeName) ? Standing.OnSilentNode : Standing.Good;
                }
            }
        }

        return standings;
    }

    private bool IsSilent(string? node) => node is not null && node != options.NodeName && nodes.Indexer.Get(null, node)?.Readiness() == "Unknown";

    /// <summary>A backend of a service that may be lost; times are timestamps.</summary>
    private sealed record Suspect(Standing Standing, long Since)
    {
        public List<TcpFlow> Flows { get; set; } = [];

        public long? KnockedAt { get; set; }

        public long? RefusesSince { get; set; }
    }
}
