using Trireme.Cluster.Manifests;
using Trireme.Cluster.Sections;
using Trireme.Cluster.Settings;

namespace Trireme.Cluster.Apply;

/// <summary>What a cluster has, in the terms of its file.</summary>
/// <param name="Values">By <see cref="FileKey"/>, including secrets.</param>
/// <param name="RolledOut">The settings that the cluster distributes. The others are those of one server.</param>
/// <param name="Record">Null if no file was applied yet.</param>
internal sealed record LiveState(Dictionary<string, string> Values, IReadOnlyList<string> RolledOut, FileRecord? Record)
{
    /// <summary>The state of a cluster that does not exist yet.</summary>
    public static LiveState Empty => new([], [], null);

    /// <summary>What counts among the values, but does not work.</summary>
    public IReadOnlyList<ApplyFinding> Warnings { get; init; } = [];

    /// <summary>The keys of disks that are gone. Null from an older server.</summary>
    public IReadOnlyList<string>? Lost { get; init; }

    public static async Task<LiveState> ReadAsync(SectionContext context, CancellationToken stop)
    {
        // A stale answer could make a plan add a disk twice.
        context = context with { Client = context.Client.Confirmed() };
        var revision = (
            await new SettingsAdmin(context.Directory, context.Client, context.Time).ReadAsync(stop)
        ).Current;
        var values = SharedSettingsOf(context.Directory);
        foreach (var (key, value) in revision.Values)
        {
            values[key] = value;
        }

        var warnings = new List<ApplyFinding>();
        var lost = new List<string>();
        context = context with { Warn = (host, message) => warnings.Add(new(host, message)), MarkLost = lost.Add };
        foreach (var section in SectionTable.All)
        {
            foreach (var (key, value) in await section.ReadAsync(context, stop))
            {
                values[key] = value;
            }
        }

        return new(values, [.. revision.Values.Keys], await FileRecord.ReadAsync(context.Client, stop))
        {
            Warnings = warnings,
            Lost = lost,
        };
    }

    /// <summary>Gives each section its part of the changed values.</summary>
    public static async Task UpdateAsync(
        SectionContext context,
        IReadOnlyDictionary<string, string> values,
        CancellationToken stop
    )
    {
        context = context with { Client = context.Client.Confirmed() };
        foreach (var section in SectionTable.All)
        {
            var part = section.PartOf(values);
            if (part.Keys.Any(key => SectionTable.Find(key) is { IsOption: false }))
            {
                await section.ApplyAsync(context, part, stop);
            }
        }
    }

    public static Task RecordAsync(SectionContext context, FileRecord record, CancellationToken stop) =>
        ApiRetry.RunAsync(token => record.WriteAsync(context.Client.Confirmed(), token), context.Time, stop);

    /// <summary>A machine's cluster settings and files, whether they came from init, a rollout or an editor.</summary>
    public static Dictionary<string, string> SharedSettingsOf(MachineDirectory directory)
    {
        var local = new LocalSettings(directory);
        var config = local.Config;
        var webhooks = directory
            .WebhookFiles()
            .Select(file => ClusterSetting.Find(Path.GetRelativePath(directory.Root, file)));
        return ClusterSetting
            .All.Concat(webhooks.OfType<ClusterSetting>())
            .Where(setting =>
                setting is { Kind: SettingKind.Cluster } or { Kind: SettingKind.File, FixedBecause: null }
            )
            .Select(setting => (setting.Key, Value: local.Read(setting, config)))
            .Where(setting => !string.IsNullOrWhiteSpace(setting.Value))
            .ToDictionary();
    }
}
