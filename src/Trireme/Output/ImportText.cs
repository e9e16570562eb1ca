using Trireme.Import;
using Trireme.Import.Reading;
using Trireme.Primitives;

namespace Trireme.Output;

/// <summary>The report of <c>trireme import</c> as text.</summary>
internal sealed class ImportText(TextWriter output)
{
    public void WriteLine(string line) => output.WriteLine(TerminalText.Escape(line));

    public void WritePlan(ImportReport plan)
    {
        WriteLine($"Source: {plan.Source} (read-only)");
        WriteLine($"Target: {plan.Target}");
        WriteChanges(plan);
        WriteLine("");
        WriteLine(plan.Notice);
    }

    public void WriteChanges(ImportReport plan)
    {
        var byAction = plan.Objects.ToLookup(item => item.Action);
        WriteSection("To create", Counts(byAction[ImportAction.Create].Select(item => item.Kind)));
        WriteSection("To update", byAction[ImportAction.Update].Select(NameOf));
        WriteSection("Skipped (-o json lists them)", Counts(byAction[ImportAction.Skip].Select(item => item.Reason!)));
        WriteSection(
            "Class mappings",
            plan.Objects.Where(item => item.MappedTo is not null).Select(item => $"{NameOf(item)} -> {item.MappedTo}")
        );
        WriteSection(
            "Not readable in the source, and so not copied",
            plan.Unread.GroupBy(
                    unread => $"{unread.Reason} in {unread.Namespace ?? "the cluster"}",
                    unread => unread.Resource
                )
                .Select(same => $"{same.Key}: {string.Join(", ", same)}")
        );
        WriteRemarks(Remarks(plan));
    }

    /// <summary>Prints the totals, the failures, and whatever else the plan did not foresee.</summary>
    public void WriteResult(ImportReport plan, ImportReport result)
    {
        if (!result.DryRun)
        {
            WriteRemarks(Remarks(result).Except(Remarks(plan).Where(remark => remark.Heading != "Errors")));
        }

        WriteLine("");
        WriteLine(
            $"{(result.DryRun ? "Dry run, nothing was changed. Expected" : "Result")}: {Count(ImportAction.Create)} created, "
                + $"{Count(ImportAction.Update)} updated, {Count(ImportAction.Unchanged)} unchanged, "
                + $"{Count(ImportAction.Keep)} kept, {Count(ImportAction.Skip)} skipped, {Count(ImportAction.Fail)} failed"
        );

        int Count(ImportAction action) => result.Objects.Count(item => item.Action == action);
    }

    private static IEnumerable<Remark> Remarks(ImportReport report) =>
        [
            .. report
                .Objects.Where(item => item.Action == ImportAction.Keep)
                .Select(item => new Remark("Kept as in the target", item.Reason!, NameOf(item))),
            .. report.Objects.SelectMany(item =>
                item.Warnings.Select(warning => new Remark("Warnings", warning, NameOf(item)))
            ),
            .. report
                .Objects.Where(item => item.Action == ImportAction.Fail)
                .Select(item => new Remark("Errors", item.Reason!, NameOf(item))),
        ];

    private static IEnumerable<string> Counts(IEnumerable<string> names) =>
        names.Order(StringComparer.Ordinal).CountBy(name => name).Select(count => $"{count.Value, 4}  {count.Key}");

    private static string NameOf(ReportedObject item) =>
        item.Namespace is null ? $"{item.Kind} {item.Name}" : $"{item.Kind} {item.Namespace}/{item.Name}";

    private void WriteRemarks(IEnumerable<Remark> remarks)
    {
        foreach (var section in remarks.GroupBy(remark => remark.Heading))
        {
            WriteSection(
                section.Key,
                section
                    .GroupBy(remark => remark.Text, remark => $"    {remark.Subject}")
                    .SelectMany(same => same.Prepend(same.Key))
            );
        }
    }

    public void WriteSection(string heading, IEnumerable<string> lines)
    {
        foreach (var (index, line) in lines.Index())
        {
            if (index == 0)
            {
                WriteLine("");
                WriteLine($"{heading}:");
            }

            WriteLine($"  {line}");
        }
    }

    private sealed record Remark(string Heading, string Text, string Subject);
}
