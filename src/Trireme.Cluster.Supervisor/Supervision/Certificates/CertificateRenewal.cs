using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Pki;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.Certificates;

/// <summary>New certificates for a machine, in the place of those that it has: a server signs its own, a worker asks the cluster. Nothing is restarted for them.</summary>
public sealed class CertificateRenewal(MachineDirectory directory, MachineConfig config, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_patience = TimeSpan.FromMinutes(1);

    private readonly PkiDirectory _pki = new(directory.Pki, time, logger);

    /// <summary>Names of the certificates that the machine renews (<see cref="ServerCertificates"/>).</summary>
    public IReadOnlyList<string> Names => [.. Leaves.Select(l => l.Name)];

    /// <summary>The names and addresses that the certificates must have, as text to compare.</summary>
    internal string Subjects => string.Join('\n', Leaves.Select(l => $"{l.Spec.CommonName} {string.Join(',', l.Spec.DnsNames)} {string.Join(',', l.Spec.Addresses)}"));

    private IReadOnlyList<LeafCertificate> Leaves => config.SignsItself ? ServerCertificates.Of(config) : ServerCertificates.KubeletOf(config.CertificateNames());

    /// <summary>Renews what needs it: what is missing, has less than a third of its life left, or is of an authority that signs no longer.</summary>
    /// <returns>Names of the new certificates.</returns>
    /// <exception cref="ExpectedException">An authority is damaged, or the cluster does not sign.</exception>
    public Task<IReadOnlyList<string>> RunAsync(CancellationToken cancellationToken) => RenewAsync(Leaves, anew: false, null, cancellationToken);

    /// <summary>Renews certificates that may be good for long.</summary>
    /// <param name="names">Which of <see cref="Names"/>.</param>
    /// <param name="token">For a worker whose certificate has ended, so that the cluster would not listen to it: a token for joining.</param>
    /// <param name="cancellationToken">Ends the attempt.</param>
    /// <inheritdoc cref="RunAsync"/>
    public Task<IReadOnlyList<string>> ForceAsync(IReadOnlyCollection<string> names, BootstrapToken? token, CancellationToken cancellationToken) =>
        RenewAsync([.. Leaves.Where(l => names.Contains(l.Name))], anew: true, token, cancellationToken);

    private async Task<IReadOnlyList<string>> RenewAsync(IReadOnlyList<LeafCertificate> leaves, bool anew, BootstrapToken? token, CancellationToken cancellationToken)
    {
        if (config.SignsItself)
        {
            var made = _pki.EnsureLeaves(leaves, anew);
            if (config.IsServer)
            {
                ComponentKubeconfigs.Write(directory, config);
            }

            return made;
        }

        // They are not synced, so that a power cut may have left them empty.
        ComponentKubeconfigs.Write(directory, config);
        var renewed = new List<string>();
        foreach (var leaf in leaves)
        {
            if (PemKeyPair.TryLoad(_pki.PathOf(leaf.Name)) is not { } present || !(anew || NeedsRenewal(present, leaf.Spec)))
            {
                continue;
            }

            if (ClockCheck.Problem(directory, time.GetUtcNow()) is { } problem)
            {
                throw new ConfigurationException($"Cannot request a certificate: {problem}");
            }

            using var timeout = new CancellationTokenSource(s_patience, time);
            using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
            (await AskAsync(leaf, present, token, either.Token)).Save(_pki.PathOf(leaf.Name), durable: true);
            logger.LogInformation("The cluster signed a new certificate {Name}", leaf.Name);
            renewed.Add(leaf.Name);
        }

        return renewed;
    }

    private async Task<PemKeyPair> AskAsync(LeafCertificate leaf, PemKeyPair present, BootstrapToken? token, CancellationToken cancellationToken)
    {
        if (leaf.Name != ServerCertificates.KubeletClient)
        {
            using var node = NodeClient();
            return await new NodeCertificateRequest(node, time).RequestAsync(leaf.Spec, WellKnownSigners.KubeletServing, cancellationToken);
        }

        if (token is null)
        {
            using var node = NodeClient();
            return await new NodeCertificateRequest(node, time).RequestAsync(leaf.Spec, WellKnownSigners.KubeletClient, cancellationToken);
        }

        // The token lets any machine ask; that this one is the node it says is proved by the key of the certificate that has ended.
        using var stranger = ApiClient.Create(
            new ApiClientOptions { Servers = [ApiBalancer.LocalUrl, .. Servers()], CertificateAuthority = PemSource.FromFile(_pki.PathOf("ca.crt")), Token = token.ToString() },
            NullLoggerFactory.Instance,
            time,
            ProductVersion.UserAgent("certs"));
        using var key = EcKey.Parse(present.PrivateKeyPem);
        return await new NodeCertificateRequest(stranger, time) { Former = present.CertificatePem }.RequestAsync(leaf.Spec, WellKnownSigners.KubeletClient, key, cancellationToken);
    }

    // A serving certificate that the machine made itself counts as one that needs renewal.
    private bool NeedsRenewal(PemKeyPair pem, CertificateSpec wanted)
    {
        using var certificate = pem.ToCertificate();
        var file = _pki.PathOf("ca.crt");
        var authorities = PemCertificates.Read(file, File.ReadAllText(file));
        return !CertificateInspection.Matches(certificate, wanted) || CertificateInspection.IsExpiring(certificate, time.GetUtcNow()) || !CertificateInspection.IsIssuedBy(certificate, authorities[0]);
    }

    // While its certificate is no good, the machine's balancer finds no server that is ready.
    private IEnumerable<Uri> Servers() => KnownEndpoints.Load(directory).ApiServerAddresses().Select(a => new Uri($"https://{a}"));

    private ApiClient NodeClient() =>
        CertificateClient.Create(_pki, ServerCertificates.KubeletClient, [ApiBalancer.LocalUrl, .. Servers()], "supervisor", NullLoggerFactory.Instance, time);
}
