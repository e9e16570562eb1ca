using System.Net;
using System.Text;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Cluster.Authorities;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Pki;
using Trireme.Primitives;

namespace Trireme.Cluster.Turns;

/// <summary>Publishes the next revision of the CA plan once all machines have applied the last.</summary>
internal sealed class RotationProcedure(PkiDirectory pki, ILogger logger) : IRolloutProcedure
{
    public async Task<Rollout> AdvanceAsync(Rollout rollout, RolloutStep step, CancellationToken cancellationToken)
    {
        step.Timer.Observe(rollout.Id);
        var (plan, version) = step.Rollouts.Plan!.Value;
        var witnesses = step.Etcd is { } etcd
            ? await WitnessKey.DeliverAsync(etcd, plan, step.Witnesses, pki, cancellationToken)
            : [];
        List<string> awaited = [.. RotationProgress.Awaited(plan, step.Nodes), .. witnesses];
        var seen = RolloutProgress.Of(plan, step.Machines, awaited) with { Revision = rollout.Revision };
        var isApplied = awaited.Count == 0;
        if (isApplied && plan.Authorities[PkiDirectory.ClusterCa].Trusted is [{ TokenKey: { } signing }, _, ..])
        {
            await RenewTokenSecretsAsync(step.Client, TokenKeyId.OfPem(signing), cancellationToken);
        }

        if (isApplied && plan.Authorities.Values.All(trust => trust is { IsSettled: true, Trusted.Count: 1 }))
        {
            await new AuthorityKeys(step.Client, pki).RemoveAsync(rollout.Revision, cancellationToken);
        }

        if (step.IsPaused && seen.IsActive)
        {
            return seen with { Message = DisruptionPolicy.PausedMessage };
        }

        if (AuthorityPlanner.Next(plan, isApplied) is { } next)
        {
            await PublishAsync(step.Client, plan, next, cancellationToken);
            if (await new AuthorityRecord(step.Client).WriteAsync(next, version, cancellationToken))
            {
                logger.LogInformation(
                    "CA revision {Revision}: {State}",
                    next.Revision,
                    RotationProgress.Describe(next)
                );
            }
        }

        return seen;
    }

    // Whoever joins, or reads the CA from outside, must learn of a new one no later than our own machines.
    private static async Task PublishAsync(
        IApiClient admin,
        AuthorityPlan before,
        AuthorityPlan next,
        CancellationToken cancellationToken
    )
    {
        var cluster = next.Authorities[PkiDirectory.ClusterCa].Bundle;
        if (
            cluster != before.Authorities[PkiDirectory.ClusterCa].Bundle
            && await admin.FindAsync<ConfigMap>(JoinMaterial.Public, JoinMaterial.ClusterInfoName, cancellationToken)
                is { Data: { } data } info
            && data.TryGetValue("kubeconfig", out var kubeconfig)
        )
        {
            var servers = Kubeconfig.Parse(kubeconfig, "/").ToOptions().Servers;
            data["kubeconfig"] = KubeconfigWriter.Announcement(cluster, servers);
            await admin.UpdateAsync(info, cancellationToken);
        }

        // API servers add their CAs to what extension servers read, but never remove one.
        var forExtensions = new ConfigMap
        {
            Metadata = new() { Namespace = JoinMaterial.System, Name = "extension-apiserver-authentication" },
            Data = new()
            {
                ["client-ca-file"] = cluster,
                ["requestheader-client-ca-file"] = next.Authorities[PkiDirectory.FrontProxyCa].Bundle,
            },
        };
        await Manifest.Of(forExtensions).ApplyAsync(admin, cancellationToken);

        // A server that joined with the uploaded CAs would sign with one that nobody trusts any more.
        if (next.Authorities.Any(ca => ca.Value.Trusted.Count < before.Authorities[ca.Key].Trusted.Count))
        {
            await admin.DeleteAsync<Secret>(
                JoinMaterial.System,
                JoinMaterial.CertificatesName,
                null,
                cancellationToken
            );
        }
    }

    // The token controller fills in a missing token, and all servers sign with the same key by now.
    private async Task RenewTokenSecretsAsync(IApiClient admin, string? signing, CancellationToken cancellationToken)
    {
        var tokens = new ListOptions { FieldSelector = "type=kubernetes.io/service-account-token" };
        foreach (var secret in (await admin.ListAsync<Secret>(null, tokens, cancellationToken)).Items)
        {
            var isOutdated =
                secret is { Immutable: not true, Data: { } data }
                && data.Remove("token", out var token)
                && TokenKeyId.OfToken(Encoding.UTF8.GetString(token)) is { } key
                && key != signing;
            if (!isOutdated)
            {
                continue;
            }

            try
            {
                await admin.UpdateAsync(secret, cancellationToken);
            }
            catch (ApiException error) when (!error.IsConflict && error.Code < HttpStatusCode.InternalServerError)
            {
                // One tenant's policy must not hold up the whole cluster.
                logger.LogWarning(
                    "Secret {Namespace}/{Name} still has a token signed by the previous key: {Reason}",
                    secret.Metadata.Namespace,
                    secret.Metadata.Name,
                    error.Message
                );
            }
        }
    }
}
