using System.Text.Json;
using System.Text.Json.Serialization;
using Spectre.Console;
using Trireme.Api.Volumes;
using Trireme.Cluster.Members;
using Trireme.Primitives;

namespace Trireme.Output;

/// <summary>What <c>trireme storage</c> prints.</summary>
internal static class StorageText
{
    /// <summary>Prints a line that may quote a node's report.</summary>
    public static void Say(string text) => Console.WriteLine(TerminalText.Escape(text));

    public static void WriteSummary(IAnsiConsole console, StorageReport report)
    {
        var color = report.State switch
        {
            StorageState.Healthy => "green",
            StorageState.Unavailable => "red",
            _ => "yellow",
        };
        console.MarkupLine($"[bold]Storage[/] [{color}]{Tables.Plain(report.Summary)}[/]");
    }

    public static void WriteUsage(StorageUsage? usage)
    {
        if (usage is not null)
        {
            Console.WriteLine(
                $"{Size(usage.UsedBytes)} used, {Size(usage.AvailableBytes)} available. "
                    + $"The fullest disk is at {usage.Percent}%; writes block at {usage.LimitPercent}%."
            );
        }
    }

    public static void Write(StorageReport report, IReadOnlyDictionary<string, NodeReport> agents)
    {
        var machines = Tables.Create("NODE", "MONITOR", "CEPH", "MAY STOP");
        foreach (var node in report.Nodes())
        {
            machines.AddRow(
                Tables.Plain(node),
                report.Monitors.FirstOrDefault(m => m.Node == node) is { } monitor ? State(monitor.InQuorum) : "-",
                Tables.Plain(agents.GetValueOrDefault(node)?.CephVersion ?? "?"),
                report.ImpactOfLosing([node]) is null ? "[green]yes[/]" : "[red]no[/]"
            );
        }

        var disks = Tables.Create("DISK", "NODE", "STATE", "USED", "SIZE", "PATH");
        disks.Columns[^1].NoWrap = false;
        foreach (var disk in report.Disks)
        {
            var path = agents.GetValueOrDefault(disk.Node)?.Disks.LastOrDefault(d => d.Osd == disk.Osd)?.Path;
            disks.AddRow(
                $"osd.{disk.Osd}",
                Tables.Plain(disk.Node),
                State(disk.Up) + (disk.In ? "" : ", out"),
                Size(disk.UsedBytes),
                Size(disk.Bytes),
                Tables.Plain(path ?? "?")
            );
        }

        WriteSummary(AnsiConsole.Console, report);
        WriteUsage(report is { Error: null, Disks.Count: > 0 } ? report.Usage : null);
        foreach (var table in new[] { machines, disks }.Where(table => table.Rows.Count > 0))
        {
            AnsiConsole.Write(table);
        }

        foreach (var warning in report.Warnings)
        {
            AnsiConsole.MarkupLine($"[yellow]{Tables.Plain(warning)}[/]");
        }

        string State(bool isUp) =>
            (report.Error, isUp) switch
            {
                (not null, _) => "?",
                (_, true) => "[green]up[/]",
                _ => "[red]down[/]",
            };
    }

    public static void WriteData(StorageReport report, string format) =>
        ScriptOutput.Write(JsonSerializer.Serialize(report, StorageJson.Default.StorageReport), format);

    public static void WriteOrphans(List<OrphanedVolume> orphans, string format)
    {
        if (format != "table")
        {
            ScriptOutput.Write(JsonSerializer.Serialize(orphans, StorageJson.Default.ListOrphanedVolume), format);
        }
        else if (orphans.Count == 0)
        {
            Console.WriteLine("No orphaned volumes");
        }
        else
        {
            var table = Tables.Create("VOLUME", "SIZE", "FORMER CLAIM");
            orphans.ForEach(o => table.AddRow(Tables.Plain(o.Handle), Size(o.Bytes), Tables.Plain(o.Claim ?? "?")));
            AnsiConsole.Write(table);
        }
    }

    private static string Size(long bytes) =>
        bytes < 1L << 30 ? $"{bytes >> 20} MiB" : $"{(double)bytes / (1L << 30):0.0} GiB";
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(StorageReport))]
[JsonSerializable(typeof(List<OrphanedVolume>))]
internal sealed partial class StorageJson : JsonSerializerContext;
