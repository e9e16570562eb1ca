using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;

namespace Trireme.Cluster.Members;

/// <summary>Reads and writes the requests and reports in the API.</summary>
public static class StorageRecords
{
    public const string Namespace = "kube-system";

    /// <summary>On a Node, makes its supervisor run the storage agent.</summary>
    public const string AgentAnnotation = "trireme.dev/storage-agent";

    /// <summary>On a Node, holds its <see cref="NodeReport"/>.</summary>
    public const string ReportAnnotation = "trireme.dev/storage-report";

    private const string SettingsKey = "requests.json";

    /// <summary>Starts a node's agent, which only reports until storage is enabled, or stops such an agent.</summary>
    public static Task SetAgentAsync(IApiClient client, string node, bool runs, CancellationToken cancellationToken)
    {
        Dictionary<string, string?> annotations = new() { [AgentAnnotation] = runs ? "true" : null };
        if (!runs)
        {
            annotations[ReportAnnotation] = null;
        }

        return new NodeFacts(client, node).SayAsync(annotations, cancellationToken);
    }

    /// <summary>The node's last report; null if it has none, or one that is invalid or of an earlier machine.</summary>
    public static NodeReport? ReportOf(Node node)
    {
        if (
            node.Metadata.Annotations is not { } annotations
            || !annotations.TryGetValue(ReportAnnotation, out var json)
        )
        {
            return null;
        }

        try
        {
            var report = JsonSerializer.Deserialize(json, MembersJson.Default.NodeReport);
            var isValid =
                IsValid(report)
                && report.MachineId == annotations.GetValueOrDefault(MachineIdentity.IdAnnotation, report.MachineId);
            return isValid ? report : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    internal static bool IsValid([NotNullWhen(true)] NodeReport? report) =>
        report is not null
        && System.Net.IPAddress.TryParse(report.Address, out _)
        && report.Disks.All(d => d is not null)
        && report.Daemons.All(d => d is not null);

    /// <summary>The requests, or null if storage is not enabled.</summary>
    /// <exception cref="PhaseException">The ConfigMap is invalid.</exception>
    public static async Task<StorageSettings?> ReadAsync(IApiClient client, CancellationToken cancellationToken) =>
        await FindAsync(client, cancellationToken) is { } map ? Parse(map) : null;

    /// <summary>Changes the requests with a compare-and-swap. This enables storage if it is not enabled.</summary>
    /// <exception cref="PhaseException">The ConfigMap is invalid.</exception>
    public static async Task<StorageSettings> UpdateAsync(
        IApiClient client,
        Func<StorageSettings, StorageSettings> change,
        CancellationToken cancellationToken
    )
    {
        const int Attempts = 10;
        for (var attempt = 1; ; attempt++)
        {
            var found = await FindAsync(client, cancellationToken);
            var map = found
                ?? new ConfigMap
                {
                    Metadata = new() { Namespace = Namespace, Name = ReplicatedStorage.SettingsConfigMap },
                };
            var settings = change(Parse(map));
            var json = JsonSerializer.Serialize(settings, MembersJson.Default.StorageSettings);
            if (map.Data?.GetValueOrDefault(SettingsKey) == json)
            {
                return settings;
            }

            (map.Data ??= [])[SettingsKey] = json;
            try
            {
                await (
                    found is null
                        ? client.CreateAsync(map, cancellationToken)
                        : client.UpdateAsync(map, cancellationToken)
                );
                return settings;
            }
            catch (ApiException e) when ((e.IsConflict || e.IsAlreadyExists) && attempt < Attempts)
            {
                // Another writer came first.
            }
        }
    }

    /// <summary>The <see cref="StorageSettings.SideGap"/>; null also if the ConfigMap is invalid, which the leader reports.</summary>
    internal static string? SideGapOf(ConfigMap? map)
    {
        try
        {
            return map is null ? null : Parse(map).SideGap;
        }
        catch (PhaseException)
        {
            return null;
        }
    }

    private static Task<ConfigMap?> FindAsync(IApiClient client, CancellationToken cancellationToken) =>
        client.FindAsync<ConfigMap>(Namespace, ReplicatedStorage.SettingsConfigMap, cancellationToken);

    private static StorageSettings Parse(ConfigMap map)
    {
        try
        {
            return map.Data?.GetValueOrDefault(SettingsKey) is { } json
                ? JsonSerializer.Deserialize(json, MembersJson.Default.StorageSettings) ?? StorageSettings.Empty
                : StorageSettings.Empty;
        }
        catch (JsonException e)
        {
            throw new PhaseException(
                $"ConfigMap {Namespace}/{ReplicatedStorage.SettingsConfigMap} is invalid ({e.Message}). "
                    + "Delete it: this only cancels pending requests"
            );
        }
    }
}
