using System.Net;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Pki;
using Trireme.Primitives;
using Trireme.Storage;
using Trireme.Storage.Etcd;
using Trireme.Storage.Etcd.Membership;

namespace Trireme.Cluster.Membership;

/// <summary><see cref="IEtcdMembers"/> over the etcd client, with this machine's certificates.</summary>
public sealed class EtcdMembers : IEtcdMembers
{
    private readonly EtcdClusterClient _client;

    internal EtcdMembers(EtcdClusterClient client)
    {
        _client = client;
    }

    /// <summary>Uses the members that this machine knows of, its own first.</summary>
    /// <exception cref="IOException">This machine has no certificates for etcd.</exception>
    public static EtcdMembers Connect(MachineDirectory directory, IPAddress own, TimeProvider time) =>
        Connect(directory, KnownEndpoints.Load(directory).Members(own), time);

    /// <summary>Uses the members at these client URLs.</summary>
    /// <exception cref="IOException">This machine has no certificates for etcd.</exception>
    public static EtcdMembers Connect(MachineDirectory directory, IReadOnlyList<Uri> endpoints, TimeProvider time) =>
        new(CreateClient(directory, endpoints, time));

    /// <summary>The store's own interface, for what is not about membership.</summary>
    /// <exception cref="IOException">This machine has no certificates for etcd.</exception>
    public static EtcdClusterClient CreateClient(MachineDirectory directory, IReadOnlyList<Uri> endpoints, TimeProvider time) =>
        new(Options(directory, endpoints), time);

    /// <summary>What the store holds, as it stands there; the caller disposes it.</summary>
    /// <exception cref="IOException">This machine has no certificates for etcd.</exception>
    public static EtcdStore OpenStore(MachineDirectory directory, IPAddress own, TimeProvider time) =>
        new(Options(directory, KnownEndpoints.Load(directory).Members(own)) with { FollowMembers = true }, time);

    /// <summary>The members of an etcd that somebody else runs, for looking at.</summary>
    public static EtcdMembers Connect(ExternalEtcd etcd, TimeProvider time) => new(new EtcdClusterClient(etcd.Options, time));

    /// <summary>The members that are on the cluster's machines, as any one knows them; none when the store is external.</summary>
    public static async Task<IReadOnlyList<EtcdMember>> ListOwnAsync(MachineDirectory directory, MachineConfig config, TimeProvider time, CancellationToken cancellationToken)
    {
        using var members = config.HoldsStore ? Connect(directory, config.AdvertiseAddress, time) : null;
        return members is null ? [] : await members.ListAsKnownAsync(cancellationToken);
    }

    /// <summary>How this machine reaches members of the cluster's own store.</summary>
    /// <exception cref="IOException">This machine has no certificates for etcd.</exception>
    /// <exception cref="ConfigurationException">The store is external: everything that would tend it ends here.</exception>
    public static EtcdOptions Options(MachineDirectory directory, IReadOnlyList<Uri> endpoints)
    {
        var certificate = Path.Combine(directory.Pki, ServerCertificates.EtcdHealthcheckClient);
        if (!File.Exists(certificate + ".crt"))
        {
            throw MachineConfig.TryLoad(directory)?.ExternalEtcd.Servers is { } external
                ? new ConfigurationException($"This cluster uses external etcd ({external}): manage its members, quota and snapshots with etcdctl")
                : new FileNotFoundException($"Certificate {certificate}.crt is missing");
        }

        var tls = new EtcdTlsFiles(Path.Combine(directory.Pki, "etcd", "ca.crt"), certificate + ".crt", certificate + ".key");
        return new EtcdOptions { Endpoints = endpoints, Tls = tls };
    }

    public async Task<IReadOnlyList<EtcdMember>> ListAsync(CancellationToken cancellationToken)
    {
        IReadOnlyList<EtcdMemberInfo> members;
        try
        {
            members = await GuardAsync(() => _client.MemberListAsync(linearizable: true, cancellationToken));
        }
        catch (MembershipException e) when (e.IsTransient)
        {
            // Without quorum any one member still says who the others are, and the probes say which of them live.
            members = await GuardAsync(() => _client.MemberListAsync(linearizable: false, cancellationToken));
        }

        return await Task.WhenAll(members.Select(m => ProbeAsync(Unprobed(m), cancellationToken)));
    }

    /// <summary>As <see cref="ListAsync"/>, but as any one member knows it: quick and without quorum, and for reading only.</summary>
    public async Task<IReadOnlyList<EtcdMember>> ListAsKnownAsync(CancellationToken cancellationToken)
    {
        var members = await ListUnprobedAsync(cancellationToken);
        return await Task.WhenAll(members.Select(m => ProbeAsync(m, cancellationToken)));
    }

    public Task AddLearnerAsync(Uri peerUrl, CancellationToken cancellationToken) =>
        GuardAsync(() => _client.AddAsync([peerUrl], isLearner: true, cancellationToken));

    public Task PromoteAsync(ulong id, CancellationToken cancellationToken) =>
        GuardAsync(() => _client.PromoteAsync(new EtcdMemberId(id), cancellationToken));

    public Task RemoveAsync(ulong id, CancellationToken cancellationToken) =>
        GuardAsync(() => _client.RemoveAsync(new EtcdMemberId(id), cancellationToken));

    public Task MoveLeaderAsync(ulong id, CancellationToken cancellationToken) =>
        GuardAsync(() => _client.MoveLeaderAsync(new EtcdMemberId(id), cancellationToken));

    public Task DefragmentAsync(ulong id, CancellationToken cancellationToken) => GuardAsync(async () =>
    {
        var members = await _client.MemberListAsync(linearizable: false, cancellationToken);
        var url = members.Where(m => m.Id.Value == id).SelectMany(m => m.ClientUrls).FirstOrDefault()
            ?? throw new MembershipException($"etcd has no running member {id:x}", isTransient: true);
        await _client.DefragmentAsync(url, cancellationToken);
    });

    public Task UpdateAsync(ulong id, Uri peerUrl, CancellationToken cancellationToken) =>
        GuardAsync(() => _client.UpdatePeerUrlsAsync(new EtcdMemberId(id), [peerUrl], cancellationToken));

    /// <inheritdoc cref="EtcdClusterClient.DowngradeAsync"/>
    public Task DowngradeAsync(Version target, CancellationToken cancellationToken) => GuardAsync(() => _client.DowngradeAsync(target, cancellationToken));

    public void Dispose() => _client.Dispose();

    internal async Task<EtcdMember[]> ListUnprobedAsync(CancellationToken cancellationToken) =>
        [.. (await GuardAsync(() => _client.MemberListAsync(linearizable: false, cancellationToken))).Select(Unprobed)];

    private static EtcdMember Unprobed(EtcdMemberInfo info) => new(info.Id.Value, info.Name, info.PeerUrls, info.IsLearner, false) { ClientUrls = info.ClientUrls };

    internal async Task<EtcdMember> ProbeAsync(EtcdMember member, CancellationToken cancellationToken)
    {
        foreach (var url in member.ClientUrls)
        {
            try
            {
                var status = await _client.StatusAsync(url, cancellationToken);
                return member with
                {
                    IsHealthy = status.Leader is not null,
                    Status = new EtcdMemberStatus(status.IsLeader, status.Version, status.DbSizeBytes, (long)status.RaftIndex)
                    {
                        IsFull = status.Errors.Any(e => e.Contains("NOSPACE", StringComparison.Ordinal)),
                        IsCorrupt = status.Errors.Any(e => e.Contains("CORRUPT", StringComparison.Ordinal)),
                        AppliedIndex = (long)status.RaftAppliedIndex,
                        StorageVersion = status.StorageVersion,
                        Revision = status.Revision.Value,
                        BytesInUse = status.DbSizeInUseBytes,
                    },
                };
            }
            catch (Exception e) when (e is StoreUnavailableException or EtcdRefusedException)
            {
                // Not healthy: that is the answer.
            }
        }

        return member;
    }

    private static Task GuardAsync(Func<Task> call) => GuardAsync(async () =>
    {
        await call();
        return true;
    });

    private static async Task<T> GuardAsync<T>(Func<Task<T>> call)
    {
        try
        {
            return await call();
        }
        catch (StoreUnavailableException e)
        {
            throw new MembershipException(e.Message, isTransient: true, e);
        }
        catch (EtcdRefusedException e)
        {
            throw Refused(e);
        }
    }

    /// <summary>What a refusal means to who asked.</summary>
    internal static MembershipException Refused(EtcdRefusedException e)
    {
        // These go away by themselves: a learner catches up or has been given its vote by the machine's other process, another joiner finishes, a restarted member is trusted
        // again, and a list of members that was read from one that lagged is newer at the next look: it has a learner whose adding seemed to have failed, too.
        var passes = e.Refusal is EtcdRefusal.LearnerNotReady or EtcdRefusal.NotALearner or EtcdRefusal.MemberNotFound or EtcdRefusal.TooManyLearners or EtcdRefusal.UnhealthyCluster
            or EtcdRefusal.NotEnoughStartedMembers or EtcdRefusal.NotLeader or EtcdRefusal.PeerUrlExists;
        return new MembershipException(e.Message, passes, e);
    }
}
