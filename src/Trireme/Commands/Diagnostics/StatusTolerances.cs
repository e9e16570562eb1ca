using Spectre.Console;
using Trireme.Audit.Machines;
using Trireme.Audit.Model;
using Trireme.Audit.Reading;
using Trireme.Client.Configuration;
using Trireme.Cluster.Reporting;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands.Diagnostics;

/// <summary>The part of <c>trireme status</c> that says which machines and zones can be lost.</summary>
internal static class StatusTolerances
{
    // The status is asked for when something is wrong, and must not wait long for this part.
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(5);

    /// <summary>Null if the cluster cannot be read in time.</summary>
    public static async Task<Inventory?> TryReadAsync(ApiClientOptions options, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(s_timeout, TimeProvider.System);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        using var connection = new ClusterConnection(_ => Task.FromResult(options), MachineClock.Time);
        try
        {
            return await connection.ReadAsync(withEvents: false, ownNamespace: null, either.Token);
        }
        catch (Exception error) when (error is OperationCanceledException || ExpectedFailure.Is(error))
        {
            cancellationToken.ThrowIfCancellationRequested();
            return null;
        }
    }

    public static ClusterStatus AddTo(ClusterStatus status, Inventory? inventory)
    {
        // What the members say themselves is newer than what their Nodes do. If none answers, their names are unknown.
        IReadOnlyList<StoreMember>? members = status.Members.Any(member => member.Version.Length > 0)
            ? [.. status.Members.Select(m => new StoreMember(m.Machine, m.Healthy, m.Leader, m.Learner))]
            : null;
        return inventory is null
            ? status
            : status with
            {
                Tolerances = Tolerance.Of(inventory with { Members = members }),
            };
    }

    /// <summary>The markup of a zone's answer. Without the model, only etcd's "no" is certain.</summary>
    public static string AnswerFor(ZoneStatus zone, ClusterStatus status) =>
        status.Tolerances.FirstOrDefault(found => found.Kind == "zone" && found.Name == zone.Name) switch
        {
            _ when zone.Expendable == false => "[red]no[/]",
            { CanBeLost: false } => "[red]no[/]",
            { CanBeLost: true, Reasons: [var condition, ..] } => $"[yellow]{Tables.Plain(condition)}[/]",
            { CanBeLost: true, StayDown.Count: 0 } => "[green]yes[/]",
            { CanBeLost: true, StayDown.Count: 1 } => "[yellow]yes, but 1 workload would stay down[/]",
            { CanBeLost: true } found => $"[yellow]yes, but {found.StayDown.Count} workloads would stay down[/]",
            _ => "?",
        };

    public static void Write(IAnsiConsole console, ClusterStatus status)
    {
        foreach (var line in Tolerance.Describe(status.Tolerances))
        {
            console.MarkupLine(Tables.Plain(line));
        }

        if (status.Tolerances.Count == 0 && status.Nodes.Count > 0)
        {
            console.MarkupLine(
                "Cannot tell what can be lost: the cluster's objects were not read. Try 'trireme check'"
            );
        }
    }
}
