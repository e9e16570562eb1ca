using System.Text.Json;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Pki;
using Trireme.Primitives;

namespace Trireme.Cluster.Authorities;

/// <summary>Where the cluster keeps its <see cref="AuthorityPlan"/>: ConfigMap <c>kube-public/trireme-authorities</c>. It is there from the first replacement of an authority on.</summary>
/// <param name="client">Nodes may read it, administrators write.</param>
internal sealed class AuthorityRecord(IApiClient client)
{
    /// <summary>Reads it.</summary>
    /// <returns>The plan and its version for <see cref="WriteAsync"/>; null when no authority was ever replaced.</returns>
    /// <exception cref="ConfigurationException">Somebody has damaged it.</exception>
    public async Task<(AuthorityPlan Plan, string Version)?> ReadAsync(CancellationToken cancellationToken) => In(await RolloutTopic.Rotation.FindAsync(client, cancellationToken));

    /// <summary>Writes it.</summary>
    /// <param name="plan">The new plan.</param>
    /// <param name="version">The version that it follows; null makes the first.</param>
    /// <param name="cancellationToken">Ends the attempt.</param>
    /// <returns>False when another was faster.</returns>
    public Task<bool> WriteAsync(AuthorityPlan plan, string? version, CancellationToken cancellationToken) =>
        RolloutTopic.Rotation.TryWriteAsync(client, version, ToJson(plan), cancellationToken);

    /// <summary>Changes what is wanted of each CA.</summary>
    /// <exception cref="PhaseException">No rotation was ever started.</exception>
    public Task ChangeAsync(Func<AuthorityTrust, AuthorityTrust> change, CancellationToken cancellationToken) => ChangeAsync(change, isCancelled: false, cancellationToken);

    /// <inheritdoc cref="AuthorityPlanner.Cancel"/>
    public Task CancelAsync(CancellationToken cancellationToken) => ChangeAsync(AuthorityPlanner.Cancel, isCancelled: true, cancellationToken);

    public static string ToJson(AuthorityPlan plan) => JsonSerializer.Serialize(plan, AuthorityPlanJson.Default.AuthorityPlan);

    /// <exception cref="ConfigurationException">The text is damaged.</exception>
    public static AuthorityPlan Parse(string json)
    {
        try
        {
            var plan = JsonSerializer.Deserialize(json, AuthorityPlanJson.Default.AuthorityPlan);
            var isComplete = plan?.Authorities is { } all && PkiDirectory.Authorities.Keys.All(all.ContainsKey) && all.Values.All(t => t is { Trusted: [not null, ..], Wanted: not null });
            return isComplete ? plan! : throw new JsonException("it is incomplete");
        }
        catch (JsonException e)
        {
            throw new ConfigurationException($"ConfigMap {JoinMaterial.Public}/{JoinMaterial.AuthoritiesName} is damaged: {e.Message}", e);
        }
    }

    /// <exception cref="ConfigurationException">The plan is damaged.</exception>
    public static (AuthorityPlan Plan, string Version)? In(ConfigMap? map) => map is null ? null : (Parse(RolloutTopic.Rotation.TextIn(map) ?? ""), map.Metadata.ResourceVersion!);

    private async Task ChangeAsync(Func<AuthorityTrust, AuthorityTrust> change, bool isCancelled, CancellationToken cancellationToken)
    {
        while (await ReadAsync(cancellationToken) is ({ } plan, { } version))
        {
            var changed = plan with { Authorities = plan.Authorities.ToDictionary(a => a.Key, a => change(a.Value)), IsCancelled = isCancelled };
            if (await WriteAsync(changed, version, cancellationToken))
            {
                return;
            }
        }

        throw new PhaseException("No CA rotation has been started: run 'trireme certs rotate-ca' to start one");
    }
}
