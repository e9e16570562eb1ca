using System.Net;
using System.Security.Cryptography;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Preflight;
using Trireme.Primitives;

namespace Trireme.Cluster.Phases;

/// <summary>What a machine fetches from the cluster that it joins.</summary>
internal static class JoinPhases
{
    private static readonly TimeSpan s_poll = TimeSpan.FromMilliseconds(100);

    // Enough for an API server that starts; an address that is wrong should not take a minute to say so.
    private static readonly TimeSpan s_discoveryPatience = TimeSpan.FromSeconds(20);

    // The cluster has answered already; this is for one whose first server is still writing.
    private static readonly TimeSpan s_certificatesPatience = TimeSpan.FromSeconds(10);

    // A cluster whose policy is that a person approves serving certificates leaves the node with one of its own making.
    private static readonly TimeSpan s_servingPatience = TimeSpan.FromSeconds(10);

    public static Phase Discovery() => new(
        "discovery",
        "the cluster is found and its CA matches the pinned hash",
        context => [$"read cluster-info from {string.Join(" or ", context.Servers)} and verify its CA against {string.Join(" or ", context.AuthorityPins)}"],
        DiscoverAsync);

    public static Phase DownloadConfig() => new(
        "download-config",
        "the cluster's settings are downloaded",
        _ => [$"read ConfigMap {JoinMaterial.System}/{JoinMaterial.ConfigName}"],
        async (context, cancellationToken) =>
        {
            var map = await WithTokenAsync(context, (c, stop) => c.GetAsync<ConfigMap>(JoinMaterial.System, JoinMaterial.ConfigName, stop), cancellationToken);
            var merged = JoinMaterial.Merge(map, context.Config);
            if (merged.AdvertiseAddress.Equals(merged.VirtualIP))
            {
                throw new PhaseException($"{merged.VirtualIP} is the cluster's virtual IP: set --advertise-address to this machine's own address");
            }

            if (merged.Contradictions().FirstOrDefault() is { } contradiction)
            {
                throw new PhaseException($"This machine cannot join: {contradiction}");
            }

            if (merged.FamilyProblem(InterfaceAddress.All()) is { } families)
            {
                throw new PhaseException(families);
            }

            // Preflight did not know yet whether the cluster has a virtual address.
            if (PreflightPhase.MissingPackages(merged, context.FindProgram) is { } missing)
            {
                throw new PhaseException(missing);
            }

            await PreflightPhase.WarnOfNetworkAsync(context, merged, cancellationToken);
            if (merged is { IsServer: true, ExternalEtcd.IsUsed: true })
            {
                await ExternalEtcdPhase.HoldsClusterAsync(merged.ExternalEtcd, context.Time, cancellationToken);
            }

            context.Update(config => JoinMaterial.Merge(map, config));
            if (merged.VirtualIP is { } virtualIP)
            {
                KnownEndpoints.Load(context.Directory).Without(virtualIP).Save(context.Directory);
            }
        });

    public static Phase DownloadCertificates() => new(
        "download-certs",
        "the CAs are downloaded",
        _ => [$"read Secret {JoinMaterial.System}/{JoinMaterial.CertificatesName} and decrypt it with the certificate key"],
        async (context, cancellationToken) =>
        {
            if (PkiDirectory.SharedWith(context.Config.Role).All(f => File.Exists(context.Pki.PathOf(f))))
            {
                return; // of a join that was interrupted
            }

            var key = context.CertificateKey ?? throw new PhaseException("Joining a server requires --certificate-key: run 'trireme certs upload' on a server to get a key and token");
            try
            {
                var secret = await WithTokenAsync(
                    context, (c, stop) => c.GetAsync<Secret>(JoinMaterial.System, JoinMaterial.CertificatesName, stop), cancellationToken, s_certificatesPatience);
                JoinMaterial.SaveCertificates(secret, key, context.Directory, context.Config.Role);
            }
            catch (ApiException e) when (e.Code is HttpStatusCode.NotFound or HttpStatusCode.Forbidden)
            {
                throw new PhaseException(
                    $"The uploaded CAs are {(e.Code == HttpStatusCode.NotFound ? "no longer available" : "not readable with this token")}: run 'trireme "
                        + "certs upload' on a server to get a new --token and --certificate-key", e);
            }
        });

    public static Phase KubeletBootstrap() => new(
        "kubelet-bootstrap",
        "the cluster has signed this machine's certificates",
        context => [$"request certificates for system:node:{context.Config.Name}"],
        BootstrapAsync);

    private static async Task DiscoverAsync(PhaseContext context, CancellationToken cancellationToken)
    {
        var discovery = new ClusterDiscovery(context.AuthorityPins)
        {
            CheckClock = (server, date) =>
            {
                if (HostClock.Skew(context.Time.GetUtcNow(), date, $"the server {server.Host}") is { } skew)
                {
                    throw new PhaseException(skew.ToString());
                }
            },
        };
        var start = context.Time.GetTimestamp();
        while (true)
        {
            var failures = new List<string>();
            foreach (var server in context.Servers)
            {
                try
                {
                    var found = await discovery.DiscoverAsync(server, cancellationToken);
                    await AdoptAsync(context, found, cancellationToken);
                    return;
                }
                catch (Exception e) when (e is HttpRequestException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
                {
                    failures.Add($"{server}: {e.Message}");
                }
                catch (DiscoveryException e)
                {
                    throw new PhaseException(e.Message, e);
                }
            }

            if (context.Time.GetElapsedTime(start) > s_discoveryPatience)
            {
                throw new PhaseException($"Cannot get cluster-info from any server: {string.Join("; ", failures)}. Check --server, and that no firewall blocks the port");
            }

            await Task.Delay(s_poll, context.Time, cancellationToken);
        }
    }

    private static async Task AdoptAsync(PhaseContext context, DiscoveredCluster found, CancellationToken cancellationToken)
    {
        var path = context.Pki.PathOf("ca.crt");
        if (!File.Exists(path))
        {
            PrivateFile.Write(path, found.AuthorityPem, durable: true);
        }
        else if (!PinsOf(path, await File.ReadAllTextAsync(path, cancellationToken)).Intersect(PinsOf("cluster-info", found.AuthorityPem)).Any())
        {
            throw new PhaseException($"This machine belongs to another cluster ({path} differs): run 'trireme reset' first");
        }

        var addresses = new List<IPEndPoint>();
        foreach (var server in context.Servers.Concat(found.Servers).Distinct())
        {
            addresses.AddRange((await Dns.GetHostAddressesAsync(server.IdnHost, cancellationToken)).Select(a => new IPEndPoint(a, server.Port)));
        }

        KnownEndpoints.Load(context.Directory).WithApiServers(addresses, context.Time.GetUtcNow()).Save(context.Directory);
    }

    // More than one while an authority is replaced.
    private static IEnumerable<string> PinsOf(string source, string pem) => PemCertificates.Read(source, pem).Select(CertificateInspection.PublicKeyHash);

    private static async Task BootstrapAsync(PhaseContext context, CancellationToken cancellationToken)
    {
        var leaves = ServerCertificates.KubeletOf(context.Config.CertificateNames());
        var client = leaves.Single(l => l.Name == ServerCertificates.KubeletClient);
        var path = context.Pki.PathOf(client.Name);
        if (PemKeyPair.TryLoad(path) is null)
        {
            // The cluster gives a name to one key: when this is interrupted, the next attempt must ask with the same.
            var asked = path + ".asked";
            using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
            if (File.Exists(asked))
            {
                var text = await File.ReadAllTextAsync(asked, cancellationToken);
                ConfigurationException.Reading(asked, () => key.ImportFromPem(text));
            }
            else
            {
                PrivateFile.Write(asked, key.ExportPkcs8PrivateKeyPem(), durable: true);
            }

            var signed = await WithTokenAsync(
                context, (c, stop) => new NodeCertificateRequest(c, context.Time).RequestAsync(client.Spec, WellKnownSigners.KubeletClient, key, stop), cancellationToken);
            signed.Save(path, durable: true);
            File.Delete(asked);
        }

        var serving = leaves.Single(l => l.Name == ServerCertificates.Kubelet);
        if (PemKeyPair.TryLoad(context.Pki.PathOf(serving.Name)) is null)
        {
            (await RequestServingAsync(context, serving.Spec, cancellationToken)).Save(context.Pki.PathOf(serving.Name), durable: true);
        }
    }

    private static async Task<PemKeyPair> RequestServingAsync(PhaseContext context, CertificateSpec spec, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(s_servingPatience, context.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            using var node = context.CreateClient(context.ServerUrls(), ServerCertificates.KubeletClient);
            return await ApiRetry.RunAsync(
                stop => new NodeCertificateRequest(node, context.Time).RequestAsync(spec, WellKnownSigners.KubeletServing, stop), context.Time, either.Token);
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested && e is OperationCanceledException or ApiException or CertificateRefusedException)
        {
            // As the kubelet does everywhere: it serves with a certificate of its own, and asks again when that is renewed.
            context.Say("[kubelet-bootstrap] the serving certificate is not signed yet: using a self-signed certificate until it is");
            using var own = CertificateAuthority.Create(context.Config.Name + "-kubelet-ca", context.Time);
            return own.Issue(spec);
        }
    }

    /// <summary>Asks the cluster with the token, also while it is still coming up.</summary>
    /// <exception cref="PhaseException">There is no token, or it is not valid.</exception>
    internal static async Task<T> WithTokenAsync<T>(
        PhaseContext context, Func<IApiClient, CancellationToken, Task<T>> request, CancellationToken cancellationToken, TimeSpan? patience = null)
    {
        var token = context.Token ?? throw new PhaseException("Joining requires --token: run 'trireme token create' on a server to get one");
        using var client = context.CreateTokenClient(token);
        try
        {
            return await ApiRetry.RunAsync(stop => request(client, stop), context.Time, cancellationToken, patience);
        }
        catch (ApiException e) when (e.Code == HttpStatusCode.Unauthorized)
        {
            throw new PhaseException($"The token {token.Id}.… is invalid or expired: run 'trireme token create' on a server to get a new one", e);
        }
    }
}
