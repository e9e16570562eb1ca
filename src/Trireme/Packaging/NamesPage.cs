namespace Trireme.Packaging;

/// <summary>The manual's list of the names under <c>trireme.dev/</c>.</summary>
internal static class NamesPage
{
    public static string Text(string notice) =>
        $"""
            # Annotations and labels

            {notice}

            ## Annotations that you set

            In YAML, quote `"true"`, `"false"` and `"0"`. Trireme also reads
            [other projects' annotations](../concepts/workloads.md) that forbid moving a pod.

            {Table(NameTable.Settings)}

            ## Names that select a part

            {Table(NameTable.Selectors)}

            ## What Trireme reports

            {Table(NameTable.Reports)}

            ## Internal names

            Trireme keeps its own state under these names, after `trireme.dev/`. Do not set or change them.

            {string.Join(", ", NameTable.Internal.Select(Code))}

            """;

    private static string Table(IEnumerable<PublicName> names) =>
        $"| Name | Where | Meaning |\n|---|---|---|\n{string.Join('\n', names.Select(Row))}";

    private static string Row(PublicName name) =>
        $"| [{Code(name.Name)}](../{name.Page}) | {name.Place} | {name.Meaning} |";

    private static string Code(string name) => name.EndsWith('-') ? $"`{name}NAME`" : $"`{name}`";
}
