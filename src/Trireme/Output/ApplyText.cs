using Trireme.Cluster.Apply;
using Trireme.Primitives;

namespace Trireme.Output;

/// <summary>The plan, progress and result of <c>cluster apply</c> for people.</summary>
internal sealed class ApplyText(TextWriter output, TimeProvider time)
{
    private const string WholeCluster = "(cluster)";

    private readonly long _start = time.GetTimestamp();

    public void WriteProgress(string text) => Write($"[{time.GetElapsedTime(_start).TotalSeconds, 3:0} s] {text}");

    public void WritePlan(ApplyPlan plan)
    {
        WriteFindings("Warning", plan.Warnings);
        WriteFindings("Problem", plan.Problems);
        WriteRows("Drift", [.. plan.Drift.Select(drift => (drift.Host ?? WholeCluster, drift.Message))]);
        WriteRows("Plan", [.. plan.Steps.Select(step => (step.Host ?? WholeCluster, step.Description))]);
        Write("");
    }

    public void WriteResult(ApplyReport report)
    {
        if (report.Result == ApplyResult.Applied)
        {
            WriteProgress("done\n");
        }

        if (report.Error is null)
        {
            var isOverridden = report.Plan.Drift.Any(drift => drift.Kind == DriftKind.Overridden);
            var exception = isOverridden ? ", except for the edits on its hosts that are listed above" : "";
            Write(
                report switch
                {
                    { Plan.Steps.Count: 0 } => $"Cluster {report.Cluster} already matches the file{exception}.",
                    { Result: ApplyResult.DryRun } => "This was a dry run: nothing was changed.",
                    _ => $"Cluster {report.Cluster} now matches the file{exception}.",
                }
            );
        }

        if (report.Kubeconfig is { } kubeconfig)
        {
            Write($"Kubeconfig:   {kubeconfig} (context {report.Cluster})");
        }

        if (report.RecoveryKeyFile is { } key)
        {
            Write($"Recovery key: {key}");
            Write("Move the key to a safe place. If all servers are lost, no snapshot opens without it.");
        }
    }

    private void WriteRows(string title, IReadOnlyList<(string Subject, string Text)> rows)
    {
        if (rows.Count > 0)
        {
            var width = rows.Max(row => row.Subject.Length);
            Write(
                $"\n{title}:\n{string.Join('\n', rows.Select(row => $"  {row.Subject.PadRight(width)}  {row.Text}"))}"
            );
        }
    }

    // Hosts of one kind tend to have the same findings.
    private void WriteFindings(string title, IReadOnlyList<ApplyFinding> findings)
    {
        foreach (var hosts in findings.GroupBy(finding => finding.Message, finding => finding.Host))
        {
            var subject = string.Join(", ", hosts) is { Length: > 0 } names ? $" ({names})" : "";
            Write($"\n{title}{subject}: {hosts.Key.ReplaceLineEndings("\n    ")}");
        }
    }

    private void Write(string text) => output.WriteLine(TerminalText.Escape(text));
}
