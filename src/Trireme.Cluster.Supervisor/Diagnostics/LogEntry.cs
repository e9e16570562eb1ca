namespace Trireme.Cluster.Diagnostics;

/// <summary>One log line. The JSON of <c>trireme logs -o json</c>; fields are only ever added.</summary>
/// <param name="Time">Its timestamp, or that of the line before it.</param>
/// <param name="Machine">The machine that wrote it.</param>
/// <param name="Component">The component that wrote it.</param>
/// <param name="Line">The line as it was written.</param>
public sealed record LogEntry(DateTimeOffset Time, string Machine, string Component, string Line);

/// <summary>Which log lines to read.</summary>
/// <param name="Components">Empty for all but the audit log.</param>
/// <param name="Since">Earlier lines are left out.</param>
/// <param name="Tail">How many existing lines to read from the end of each log; null for all.</param>
/// <param name="Follow">Whether to wait for new lines.</param>
public sealed record LogQuery(string[] Components, DateTimeOffset? Since = null, int? Tail = null, bool Follow = false)
{
    /// <summary>A name also selects its parts: <c>ceph</c> selects <c>ceph-osd-0</c>.</summary>
    public static bool Selects(string name, string component) =>
        component == name || component.StartsWith(name + "-", StringComparison.Ordinal);

    internal bool Includes(string component) =>
        Components.Length == 0 ? !Selects("audit", component) : Components.Any(name => Selects(name, component));
}
