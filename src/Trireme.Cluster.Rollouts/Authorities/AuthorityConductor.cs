using System.Globalization;
using System.Net;
using System.Text;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Pki;
using Trireme.Primitives;

namespace Trireme.Cluster.Authorities;

/// <summary>
/// Takes the cluster from one revision of its <see cref="AuthorityPlan"/> to the next when all machines have taken up the one before. Every server does it; of several that do it at
/// once one is heard.
/// </summary>
/// <param name="admin">The API as administrator.</param>
/// <param name="pki">This server's files.</param>
/// <param name="witnesses">The store's witnesses; null when there cannot be any.</param>
/// <param name="logger">Says what goes on.</param>
public sealed class AuthorityConductor(IApiClient admin, PkiDirectory pki, Witnesses? witnesses, ILogger logger)
{
    /// <summary>Annotation by which a machine says which revision it has taken up.</summary>
    public const string TakenUp = "trireme.dev/authorities";

    // Version of the record at which nothing was left to do.
    private string? _finished;

    /// <summary>Whether the last step left nothing to do until the plan changes.</summary>
    internal bool IsIdle { get; private set; }

    /// <summary>What a machine says when it has taken up a revision.</summary>
    public static string Say(int revision) => revision.ToString(CultureInfo.InvariantCulture);

    /// <summary>Names of the machines that have not taken up the plan yet.</summary>
    public static IReadOnlyList<string> Awaited(AuthorityPlan plan, IEnumerable<Node> nodes) =>
    [
        .. nodes.Where(n => n.Metadata.Annotations?.ContainsKey(MachineIdentity.IdAnnotation) == true && n.Metadata.Annotations.GetValueOrDefault(TakenUp) != Say(plan.Revision))
            .Select(n => n.Metadata.Name!).Order(StringComparer.Ordinal),
    ];

    /// <summary>What <c>trireme status</c> says while authorities are being replaced.</summary>
    internal static IEnumerable<string> Warnings(AuthorityPlan plan, IEnumerable<Node> nodes)
    {
        var awaited = plan.Revision > 0 ? Awaited(plan, nodes) : [];
        if (!plan.IsSettled || awaited.Count > 0)
        {
            yield return "CA rotation is in progress"
                + (awaited.Count > 0 ? $", waiting for {string.Join(", ", awaited)}: start stopped machines, or remove lost ones with 'kubectl delete node'" : "");
        }
        else if (plan.Authorities.Values.Any(a => a.Trusted.Count > 1))
        {
            yield return "the previous CAs are still trusted: run 'trireme certs rotate-ca --drop-former' on a server once the old kubeconfigs are no longer needed";
        }
    }

    /// <summary>Takes the next step if it may be taken.</summary>
    public async Task StepAsync(CancellationToken cancellationToken)
    {
        IsIdle = false;
        var record = new AuthorityRecord(admin);
        if (await record.ReadAsync(cancellationToken) is not ({ } plan, { } version) || version == _finished)
        {
            IsIdle = true;
            return;
        }

        var nodes = (await admin.Confirmed().ListAsync<Node>(null, null, cancellationToken)).Items;
        var isTakenUp = (witnesses is null || (await witnesses.TellAsync(plan, nodes, cancellationToken)).Count == 0) && Awaited(plan, nodes).Count == 0;
        if (isTakenUp && plan.Authorities[PkiDirectory.ClusterCa].Trusted is [{ TokenKey: { } signing }, _, ..])
        {
            await RenewTokenSecretsAsync(TokenKeyId.OfPem(signing), cancellationToken);
        }

        if (AuthorityPlanner.Next(plan, isTakenUp) is not { } next)
        {
            if (isTakenUp && plan.Authorities.Values.All(a => a is { IsSettled: true, Trusted.Count: 1 }))
            {
                await new AuthorityKeys(admin, pki).RemoveAsync(cancellationToken);
            }

            _finished = isTakenUp ? version : null;
            return;
        }

        await AnnounceAsync(plan, next, cancellationToken);
        if (await record.WriteAsync(next, version, cancellationToken))
        {
            logger.LogInformation("CA revision {Revision}: {Authorities}", next.Revision, string.Join("; ", next.Authorities.Select(a => $"{a.Key} {Describe(a.Value)}")));
        }
    }

    /// <summary>What an authority's state means, for people.</summary>
    public static string Describe(AuthorityTrust trust) => trust switch
    {
        { Trusted.Count: 1, IsSettled: true } => "is the only trusted CA",
        { IsSettled: true } => "is active; the previous CA is still trusted",
        _ when trust.Trusted[0].Id == trust.Wanted.Id => "is active; the previous CA is being removed",
        _ => "is being distributed to all machines",
    };

    // Their controller fills in what is missing, and all servers sign by one key by now. Copies of the former tokens are good for as long as their key is trusted.
    private async Task RenewTokenSecretsAsync(string? signing, CancellationToken cancellationToken)
    {
        foreach (var secret in (await admin.ListAsync<Secret>(null, new ListOptions { FieldSelector = "type=kubernetes.io/service-account-token" }, cancellationToken)).Items)
        {
            if (secret is { Immutable: not true, Data: { } data } && data.Remove("token", out var token) && TokenKeyId.OfToken(Encoding.UTF8.GetString(token)) is { } key && key != signing)
            {
                try
                {
                    await admin.UpdateAsync(secret, cancellationToken);
                }
                catch (ApiException e) when (!e.IsConflict && e.Code < HttpStatusCode.InternalServerError)
                {
                    // One tenant's policy does not hold up the whole cluster.
                    logger.LogWarning("Secret {Namespace}/{Name} still has a token signed by the previous key: {Reason}", secret.Metadata.Namespace, secret.Metadata.Name, e.Message);
                }
            }
        }
    }

    // Whoever joins or asks for the authority from outside has to learn of it no later than our own machines.
    private async Task AnnounceAsync(AuthorityPlan before, AuthorityPlan next, CancellationToken cancellationToken)
    {
        var cluster = next.Authorities[PkiDirectory.ClusterCa].Bundle;
        if (cluster != before.Authorities[PkiDirectory.ClusterCa].Bundle
            && await admin.FindAsync<ConfigMap>(JoinMaterial.Public, JoinMaterial.ClusterInfoName, cancellationToken) is { Data: { } data } info
            && data.TryGetValue("kubeconfig", out var kubeconfig))
        {
            data["kubeconfig"] = KubeconfigWriter.Announcement(cluster, Kubeconfig.Parse(kubeconfig, "/").ToOptions().Servers);
            await admin.UpdateAsync(info, cancellationToken);
        }

        // API servers add theirs to what extension servers read, and take nothing away.
        await Manifest.Of(new ConfigMap
        {
            Metadata = new ObjectMeta { Namespace = JoinMaterial.System, Name = "extension-apiserver-authentication" },
            Data = new() { ["client-ca-file"] = cluster, ["requestheader-client-ca-file"] = next.Authorities[PkiDirectory.FrontProxyCa].Bundle },
        }).ApplyAsync(admin, cancellationToken);

        // A server that joined with what was uploaded before would sign by an authority that nobody trusts any more.
        if (next.Authorities.Any(a => a.Value.Trusted.Count < before.Authorities[a.Key].Trusted.Count))
        {
            await admin.DeleteAsync<Secret>(JoinMaterial.System, JoinMaterial.CertificatesName, null, cancellationToken);
        }
    }
}
