using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.ApiServer.Requests;
using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.ApiServer.Presence;

/// <summary>
/// Keeps this server's Lease in <c>kube-system</c> and the endpoints of <c>default/kubernetes</c> equal to the servers that renew theirs, so that
/// balancers and pods find every live server and no dead one for long.
/// </summary>
/// <remarks>
/// A lease counts as dead when its version has not changed for <see cref="LeaseDuration"/> by this server's own clock: clocks of servers are never
/// compared. A server that could not renew its own lease for as long judges nobody: then it is the store that was away, not the others.
/// <para>
/// At rest, leases are renewed rarely and nobody is judged; each server probes one neighbor instead. A server that has a doubt writes
/// <see cref="LeaseDuration"/> into its own lease, and then all renew in every round. Older releases always write that duration, so they get the renewals they expect.
/// </para>
/// </remarks>
internal sealed class ServerLeases
{
    public const string IdentityLabel = "apiserver.kubernetes.io/identity";
    public const string Identity = "kube-apiserver";
    public const string AddressAnnotation = "apiserver.trireme.io/advertise-address";
    public const string PortAnnotation = "apiserver.trireme.io/secure-port";
    public const string ResourcesAnnotation = "apiserver.trireme.io/resources";
    public const string NamePrefix = "apiserver-";
    public const string Namespace = "kube-system";
    public const string Group = "coordination.k8s.io";

    private const int DurationSecondsAtRest = 30;

    // Rounds that the others get to notice a doubt and renew: a whole lease duration, or half of it for a neighbor that is not ready.
    private const int GraceRounds = 4;
    private const int UnreadyGraceRounds = 2;

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_intervalAtRest = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_overdueAtRest = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan s_doubtLasts = TimeSpan.FromSeconds(20);

    // Rounds start on a tick, so a whole number of them may measure slightly less than it should.
    private static readonly TimeSpan s_slack = TimeSpan.FromSeconds(0.5);
    private static readonly TimeSpan s_forgetAfter = TimeSpan.FromSeconds(60);

    private readonly Loopback _loopback;
    private readonly IResourceReader _reader;
    private readonly KubernetesEndpoints _endpoints;
    private readonly TimeProvider _time;
    private readonly ILogger<ServerLeases> _log;
    private readonly Dictionary<string, Seen> _seen = new(StringComparer.Ordinal);
    private readonly ServerAddress _self;
    private readonly string _holder;
    private Lease? _own;
    private long _renewingSince;
    private long _renewedAt;
    private long _doubtedAt;
    private int _quickRenewals; // in a row; 0 at rest
    private bool _renewing;

    public ServerLeases(ServerAddress self, Loopback loopback, IResourceReader reader, TimeProvider time, ILogger<ServerLeases> log)
    {
        (_self, _loopback, _reader, _time, _log) = (self, loopback, reader, time, log);
        _endpoints = new KubernetesEndpoints(loopback, reader, time);
        Name = NameOf(self);
        _holder = $"{Name}_{Guid.CreateVersion7(time.GetUtcNow())}";
    }

    /// <summary>How long a server that does not renew stays an endpoint, while any server has a doubt.</summary>
    public static TimeSpan LeaseDuration { get; } = TimeSpan.FromSeconds(8);

    /// <summary>Name of this server's Lease: the same after a restart.</summary>
    public string Name { get; }

    /// <summary>Tells the other servers whether this one serves the same resources as they; null for a server that takes no requests from them.</summary>
    public string? ResourcesDigest { get; init; }

    /// <summary>Null for a server that cannot probe others. It never lets them rest.</summary>
    public NeighborCheck? Neighbor { get; init; }

    private bool MayJudge => _renewing && _time.GetElapsedTime(_renewingSince) > LeaseDuration - s_slack;

    /// <summary>
    /// Name of the Lease of the server at an address. That is what the lease is about, and no two servers share one; host names are shared by machines that
    /// were cloned.
    /// </summary>
    public static string NameOf(ServerAddress server) =>
        NamePrefix + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(new IPEndPoint(server.Address, server.Port).ToString())))[..26];

    /// <summary>Renews and reconciles until cancelled; then takes this server out of the endpoints, which is what balancers watch.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                await TryAsync(RoundAsync, cancellationToken);
                await Polling.NextAsync(s_interval, _time, cancellationToken);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
        }

        using var patience = new CancellationTokenSource(TimeSpan.FromSeconds(2), _time);
        await TryAsync(LeaveAsync, patience.Token);
    }

    private async Task TryAsync(Func<CancellationToken, Task> step, CancellationToken cancellationToken)
    {
        try
        {
            await step(cancellationToken);
        }
        catch (Exception e) when (e is ApiStatusException or StoreUnavailableException or JsonException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            _renewing = false;
            _log.LogWarning("Failed to update Lease {Name} or the endpoints of default/kubernetes: {Cause}", Name, e.Message);
        }
    }

    internal async Task RoundAsync(CancellationToken cancellationToken)
    {
        var peers = Peers();
        Neighbor?.Advance(NeighborAmong(peers), cancellationToken);
        if (!MayJudge || Neighbor?.Failures > 0 || peers.Exists(RaisesDoubt))
        {
            _doubtedAt = _time.GetTimestamp();
        }

        var hasDoubt = _time.GetElapsedTime(_doubtedAt) < s_doubtLasts;
        var isAtRest = !hasDoubt && peers.TrueForAll(p => IsAtRest(p.Lease));
        var isDue = !isAtRest || !IsAtRest(_own) || _reader.Get(Group, "leases", Namespace, Name) is null || _time.GetElapsedTime(_renewedAt) > s_intervalAtRest - s_slack;
        if (isDue)
        {
            await RenewAsync(hasDoubt ? (int)LeaseDuration.TotalSeconds : DurationSecondsAtRest, cancellationToken);

            // A server that was starved or stopped has not seen the others renew, so their grace begins again.
            var wasAway = _time.GetElapsedTime(_renewedAt) > LeaseDuration;
            _quickRenewals = wasAway ? 1 : _quickRenewals + 1;
            _renewedAt = _time.GetTimestamp();
            peers = Peers();
        }

        _quickRenewals = isAtRest ? 0 : _quickRenewals;
        if (!_renewing)
        {
            (_renewing, _renewingSince) = (true, _time.GetTimestamp());
        }

        foreach (var forgotten in peers.Where(p => p.Age > s_forgetAfter && IsDead(p)))
        {
            await _loopback.DeleteAsync<Lease>(Namespace, forgotten.Lease.Metadata.Name!, cancellationToken);
        }

        // Before anything was judged an endpoint of unknown standing stays: a restart of all servers must not empty the list.
        await _endpoints.ReconcileAsync([_self, .. Alive(peers)], keepOthers: !MayJudge, cancellationToken);
    }

    private static bool IsAtRest(Lease? lease) => lease?.Spec?.LeaseDurationSeconds >= DurationSecondsAtRest;

    // Requests are passed on to a server with other resources, and its renewals show whether that is worth trying.
    private bool RaisesDoubt(PeerLease peer) =>
        Neighbor is null || peer.Age > s_overdueAtRest || peer.Lease.Metadata.Annotations?.GetValueOrDefault(ResourcesAnnotation) != ResourcesDigest;

    /// <summary>The next server in the ring of lease names. Only a lease as servers write it is worth a connection.</summary>
    private ServerAddress? NeighborAmong(List<PeerLease> peers) => peers
        .Where(p => p.Lease.Metadata.Name == NameOf(p.Address))
        .OrderBy(p => string.CompareOrdinal(p.Lease.Metadata.Name, Name) < 0)
        .ThenBy(p => p.Lease.Metadata.Name, StringComparer.Ordinal)
        .FirstOrDefault()?.Address;

    private bool IsLate(PeerLease peer) => _quickRenewals > 0 && peer.Age > LeaseDuration - s_slack;

    private bool IsDead(PeerLease peer)
    {
        var isUnready = Neighbor is { Failures: > UnreadyGraceRounds } && Neighbor.Server == peer.Address;
        return MayJudge && IsLate(peer) && _quickRenewals > (isUnready ? UnreadyGraceRounds : GraceRounds);
    }

    // A late server that another has removed is not put back.
    private List<ServerAddress> Alive(List<PeerLease> peers) =>
        [.. peers.Where(p => !IsLate(p) || (!IsDead(p) && _endpoints.Listed().Contains(p.Address.Address.ToString()))).Select(p => p.Address)];

    private async Task LeaveAsync(CancellationToken cancellationToken)
    {
        var others = Alive(Peers());
        await _loopback.DeleteAsync<Lease>(Namespace, Name, cancellationToken);
        await _endpoints.RemoveAsync(_self, others, cancellationToken);
    }

    private async Task RenewAsync(int durationSeconds, CancellationToken cancellationToken)
    {
        var now = _time.GetUtcNow();
        if (_own is null)
        {
            _own = await _loopback.FindAsync<Lease>(Namespace, Name, cancellationToken);
        }

        var exists = _own is not null;
        var lease = _own ?? new Lease { Metadata = new ObjectMeta { Namespace = Namespace, Name = Name } };
        (lease.Metadata.Labels ??= [])[IdentityLabel] = Identity;
        lease.Metadata.Labels[WellKnownLabels.Hostname] = Environment.MachineName.ToLowerInvariant();
        (lease.Metadata.Annotations ??= [])[AddressAnnotation] = _self.Address.ToString();
        lease.Metadata.Annotations[PortAnnotation] = _self.Port.ToString(CultureInfo.InvariantCulture);
        lease.Metadata.Annotations.Remove(ResourcesAnnotation);
        if (ResourcesDigest is not null)
        {
            lease.Metadata.Annotations[ResourcesAnnotation] = ResourcesDigest;
        }

        lease.Spec ??= new LeaseSpec();
        lease.Spec.HolderIdentity = _holder;
        lease.Spec.LeaseDurationSeconds = durationSeconds;
        lease.Spec.RenewTime = now;
        _own = null;
        var answer = exists ? await _loopback.UpdateAsync(lease, cancellationToken) : await _loopback.CreateAsync(lease, cancellationToken);
        if (answer.Code is StatusCodes.Status409Conflict or StatusCodes.Status404NotFound)
        {
            // Somebody touched or removed it: the next round reads it anew.
            return;
        }

        _own = ModelJson.Read<Lease>(answer.Demand().Body);
    }

    private List<PeerLease> Peers() => [.. _reader.List(Group, "leases", Namespace)
        .Where(l => l.Name != Name && l.Name.StartsWith(NamePrefix, StringComparison.Ordinal))
        .Select(Observe)
        .Where(seen => seen.Lease.Metadata.Labels?.GetValueOrDefault(IdentityLabel) == Identity)
        .Select(seen => AddressOf(seen.Lease) is { } address ? new PeerLease(seen.Lease, address, _time.GetElapsedTime(seen.At)) : null)
        .OfType<PeerLease>()];

    /// <summary>The lease, and when this server saw it change.</summary>
    private Seen Observe(CachedObject lease)
    {
        if (!_seen.TryGetValue(lease.Name, out var seen) || seen.Version != lease.ResourceVersion)
        {
            _seen[lease.Name] = seen = new Seen(lease.ResourceVersion, ModelJson.Read<Lease>(lease.Json.Span), _time.GetTimestamp());
        }

        return seen;
    }

    private static ServerAddress? AddressOf(Lease lease) =>
        IPAddress.TryParse(lease.Metadata.Annotations?.GetValueOrDefault(AddressAnnotation), out var address)
        && int.TryParse(lease.Metadata.Annotations?.GetValueOrDefault(PortAnnotation), CultureInfo.InvariantCulture, out var port)
            ? new ServerAddress(address, port)
            : null;

    private sealed record Seen(long Version, Lease Lease, long At);

    private sealed record PeerLease(Lease Lease, ServerAddress Address, TimeSpan Age);
}

/// <summary>Where a server is reached.</summary>
internal sealed record ServerAddress(IPAddress Address, int Port);
