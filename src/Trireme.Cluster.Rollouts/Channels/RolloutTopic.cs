using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Packaging;
using Trireme.Storage;

namespace Trireme.Cluster.Channels;

/// <summary>Where machines find an instruction, and where they report. Released versions use these names.</summary>
/// <param name="Namespace">The namespace of the ConfigMap that nodes read.</param>
/// <param name="Name">The ConfigMap's name.</param>
/// <param name="Key">The instruction's key in it.</param>
/// <param name="Annotation">The annotation of its Node in which a machine reports.</param>
/// <param name="WitnessKey">The key in etcd of the copy for witnesses, which have no API access.</param>
/// <param name="WitnessReports">The prefix in etcd of their reports.</param>
internal sealed record RolloutTopic(
    string Namespace,
    string Name,
    string Key,
    string Annotation,
    string WitnessKey,
    string WitnessReports
)
{
    public const string TurnAnnotation = "trireme.dev/turn";
    public const string RotationAnnotation = "trireme.dev/authorities";
    public const string UpgradeAnnotation = "trireme.dev/program";

    public static RolloutTopic Turns { get; } =
        new(
            JoinMaterial.System,
            JoinRoles.RolloutName,
            "rollouts",
            TurnAnnotation,
            "trireme/turns/rollout",
            "trireme/turns/reports/"
        );

    public static RolloutTopic Rotation { get; } =
        new(
            JoinMaterial.Public,
            JoinMaterial.AuthoritiesName,
            "plan",
            RotationAnnotation,
            "trireme/authorities/plan",
            "trireme/authorities/machines/"
        );

    public static RolloutTopic Upgrade { get; } = UpgradeOf(CpuArchitecture.This);

    /// <summary>Witnesses of each architecture have their own copy of the order.</summary>
    public static RolloutTopic UpgradeOf(string architecture)
    {
        var prefix = $"trireme/upgrades/{(architecture == CpuArchitecture.Arm64 ? "Arm64" : "X64")}/";
        return new(
            JoinMaterial.System,
            JoinMaterial.UpgradeName,
            "order",
            UpgradeAnnotation,
            prefix + "order",
            prefix + "members/"
        );
    }

    public string? TextIn(ConfigMap? map) => map?.Data?.GetValueOrDefault(Key);

    public ObjectWatch<ConfigMap> CreateWatch(TimeProvider time, ILogger logger) => new(Namespace, Name, time, logger);

    public Task<ConfigMap?> FindAsync(IApiClient client, CancellationToken cancellationToken) =>
        client.FindAsync<ConfigMap>(Namespace, Name, cancellationToken);

    /// <summary>Replaces the version that was read, or creates the ConfigMap if that is null.</summary>
    /// <returns>False if it has changed since.</returns>
    public async Task<bool> TryWriteAsync(
        IApiClient client,
        string? version,
        string text,
        CancellationToken cancellationToken
    )
    {
        var map = new ConfigMap
        {
            Metadata = new()
            {
                Namespace = Namespace,
                Name = Name,
                ResourceVersion = version,
            },
            Data = new() { [Key] = text },
        };
        try
        {
            await (
                version is null
                    ? client.CreateAsync(map, cancellationToken)
                    : client.UpdateAsync(map, cancellationToken)
            );
            return true;
        }
        catch (ApiException error) when (error.IsConflict || error.IsAlreadyExists || error.IsNotFound)
        {
            return false;
        }
    }

    public Task TellWitnessesAsync(IRevisionedStore etcd, string text, CancellationToken cancellationToken) =>
        etcd.WriteNoteAsync(WitnessKey, text, cancellationToken);

    public Task<string?> ReadWitnessAsync(IRevisionedStore etcd, string witness, CancellationToken cancellationToken) =>
        etcd.ReadNoteAsync(WitnessReports + witness, cancellationToken);
}
