using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Authorities;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Snapshots;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.Certificates;

/// <summary>
/// Takes up what the cluster has decided about its certificate authorities (<see cref="AuthorityPlan"/>): this machine's files of trust first, then certificates by the authority that
/// signs now. Components read both by themselves; only the store's member has to be started again, one machine after the other.
/// </summary>
/// <param name="directory">The machine.</param>
/// <param name="config">Its configuration.</param>
/// <param name="channel">By which the machine hears of it.</param>
/// <param name="getKey">Fetches the private key of a CA as PEM text, or throws while it has not arrived.</param>
/// <param name="restartStore">Restarts etcd in its turn, through the disruption gate; false when that has to wait.</param>
/// <param name="time">Clock.</param>
/// <param name="logger">Log.</param>
internal sealed class AuthorityFollower(
    MachineDirectory directory, Func<MachineConfig> config, RolloutChannel channel, Func<string, CancellationToken, Task<string>> getKey,
    Func<AuthorityPlan, CancellationToken, Task<bool>> restartStore, TimeProvider time, ILogger logger)
{
    /// <summary>By when every component has read its files again: the slowest, the machine's balancer, takes up to ten seconds.</summary>
    internal static readonly TimeSpan TakeUp = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(5);

    private readonly PkiDirectory _pki = new(directory.Pki, time, logger);
    private readonly ChangeGate _changes = new(TimeSpan.FromMinutes(2), time);
    private int _takenUp;

    /// <summary>The watch of the plan, which spares the reads while nothing is left to do.</summary>
    public ObjectWatch<ConfigMap>? Watch { get; init; }

    // The bundle that the store's member has read when it started; etcd never reads it again.
    private string StoreTrust => _pki.PathOf("etcd/ca-in-use.crt");

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var retries = new RetryLog("follow the cluster's CAs", time, logger);
        while (true)
        {
            try
            {
                await SyncAsync(cancellationToken);
                retries.Succeeded();
            }
            catch (Exception e) when (ExpectedFailure.Is(e) || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
            {
                retries.Failed(e);
            }

            await Polling.NextAsync(s_interval, time, cancellationToken);
        }
    }

    /// <summary>Runs one round.</summary>
    internal async Task SyncAsync(CancellationToken cancellationToken)
    {
        if (_changes.IsUnchanged(Watch?.Current))
        {
            return;
        }

        var isCurrent = (await channel.ReadAsync(cancellationToken)).Text is not { } text || await FollowAsync(AuthorityRecord.Parse(text), cancellationToken);
        if (isCurrent)
        {
            _changes.Settle();
        }
    }

    /// <summary>Takes up a plan, and says so.</summary>
    /// <returns>Whether that is done; if not, it goes on with the next call.</returns>
    internal async Task<bool> FollowAsync(AuthorityPlan plan, CancellationToken cancellationToken)
    {
        if (plan.Revision == _takenUp)
        {
            return true;
        }

        foreach (var (name, trust) in plan.Authorities)
        {
            await TrustAsync(name, trust, cancellationToken);
        }

        var current = config();
        if (current.IsNode)
        {
            await TrustTokensAsync(plan.Authorities[PkiDirectory.ClusterCa].Trusted, current.IsServer, cancellationToken);
        }

        await new CertificateRenewal(directory, current, time, logger).RunAsync(cancellationToken);
        if (current.IsServer)
        {
            ComponentKubeconfigs.Write(directory, current);
        }

        if (!IsIssued(plan) || !await RenewStoreTrustAsync(plan, cancellationToken))
        {
            return false;
        }

        await Task.Delay(TakeUp, time, cancellationToken);
        await channel.ReportAsync(RotationProgress.ReportOf(plan), cancellationToken);
        _takenUp = plan.Revision;
        logger.LogInformation("Applied CA revision {Revision}", plan.Revision);
        return true;
    }

    private async Task TrustAsync(string name, AuthorityTrust trust, CancellationToken cancellationToken)
    {
        // A worker has one authority and a witness two, and not the key of each.
        var path = _pki.PathOf(name);
        if (!File.Exists(path + ".key"))
        {
            if (File.Exists(path + ".crt") && await File.ReadAllTextAsync(path + ".crt", cancellationToken) != trust.Bundle)
            {
                PrivateFile.Write(path + ".crt", trust.Bundle, durable: true);
            }

            return;
        }

        if (name == PkiDirectory.EtcdCa && !File.Exists(StoreTrust))
        {
            PrivateFile.Write(StoreTrust, await File.ReadAllBytesAsync(path + ".crt", cancellationToken), durable: true);
        }

        if (name == PkiDirectory.ClusterCa && trust.Link is { } link)
        {
            PrivateFile.Ensure(_pki.PathOf(PkiDirectory.ClusterLink), link);
        }

        using var present = _pki.LoadAuthority(name);
        if (present.Pem.CertificatePem != trust.Bundle)
        {
            var isSame = CertificateInspection.PublicKeyHash(present.Certificate) == trust.Trusted[0].Id;
            var key = isSame ? present.Pem.PrivateKeyPem : await getKey(trust.Trusted[0].Id, cancellationToken);
            if (!isSame && name == PkiDirectory.ClusterCa)
            {
                RecoveryKey.Keep(_pki);
            }

            new PemKeyPair(trust.Bundle, key).Save(path, durable: true);
        }
    }

    // API servers verify by the public keys, and kubelets renew what the first has not signed.
    private async Task TrustTokensAsync(IReadOnlyList<TrustedAuthority> trusted, bool signs, CancellationToken cancellationToken)
    {
        if (trusted.Any(t => t.TokenKey is null))
        {
            return;
        }

        PrivateFile.Write(_pki.PathOf(TokenKeyPair.PublicFile), string.Concat(trusted.Select(t => t.TokenKey)), durable: true);
        if (signs && TokenKeyPair.Read(_pki.Root).Public != trusted[0].TokenKey)
        {
            PrivateFile.Write(_pki.PathOf(TokenKeyPair.PrivateFileName), await getKey(trusted[0].TokenKeyName, cancellationToken), durable: true);
        }
    }

    // A worker's request may have been signed by a server that has not come so far yet: it asks again.
    private bool IsIssued(AuthorityPlan plan)
    {
        if (config().SignsItself)
        {
            return true;
        }

        var former = PemCertificates.Read("The CA rotation plan", plan.Authorities[PkiDirectory.ClusterCa].Bundle).Skip(1).ToList();
        return new[] { ServerCertificates.KubeletClient, ServerCertificates.Kubelet }.All(name =>
        {
            using var certificate = PemKeyPair.TryLoad(_pki.PathOf(name))?.ToCertificate();
            return certificate is not null && !former.Exists(f => CertificateInspection.IsIssuedBy(certificate, f));
        });
    }

    private async Task<bool> RenewStoreTrustAsync(AuthorityPlan plan, CancellationToken cancellationToken)
    {
        var current = config();
        if (!current.HoldsStore || Identities(File.ReadAllText(StoreTrust)).SetEquals(plan.Authorities[PkiDirectory.EtcdCa].Trusted.Select(t => t.Id)))
        {
            return true;
        }

        // One that does not run yet will read the new one.
        if (current.Components.Contains(MachineComponents.Etcd) && !await restartStore(plan, cancellationToken))
        {
            return false;
        }

        PrivateFile.Write(StoreTrust, plan.Authorities[PkiDirectory.EtcdCa].Bundle, durable: true);
        return true;
    }

    private HashSet<string> Identities(string pem) => [.. PemCertificates.Read(StoreTrust, pem).Select(CertificateInspection.PublicKeyHash)];
}
