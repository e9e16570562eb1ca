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
        WriteSection("Warnings", plan.Warnings);
        WriteSection("Problems", plan.Problems);
        WriteSection("Plan", [.. plan.Steps.Select(step => new ApplyFinding(step.Host, step.Description))]);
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
            Write(
                report switch
                {
                    { Plan.Steps.Count: 0 } => $"Cluster {report.Cluster} already matches the file.",
                    { Result: ApplyResult.DryRun } => "This was a dry run: nothing was changed.",
                    _ => $"Cluster {report.Cluster} now matches the file.",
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

    private void WriteSection(string title, IReadOnlyList<ApplyFinding> rows)
    {
        if (rows.Count == 0)
        {
            return;
        }

        Write($"\n{title}:");
        var width = rows.Max(row => (row.Host ?? WholeCluster).Length);
        foreach (var (host, message) in rows)
        {
            Write(
                $"  {(host ?? WholeCluster).PadRight(width)}  {message.ReplaceLineEndings("\n".PadRight(width + 7))}"
            );
        }
    }

    private void Write(string text) => output.WriteLine(TerminalText.Escape(text));
}
