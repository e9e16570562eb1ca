using Trireme.Client;

namespace Trireme.Cluster.Sections;

/// <summary>What sections need to read and change a cluster.</summary>
/// <param name="Client">An administrator's.</param>
/// <param name="Directory">The data directory of a server.</param>
/// <param name="Time">The clock.</param>
/// <param name="Say">Receives progress.</param>
public sealed record SectionContext(
    IApiClient Client,
    MachineDirectory Directory,
    TimeProvider Time,
    Action<string> Say
)
{
    /// <summary>Whether the cluster is a lab, whose disks are sparse and whose machines are small.</summary>
    public bool IsLab { get; init; }

    /// <summary>Takes a host and a problem that a section has found while it read its values.</summary>
    internal Action<string?, string> Warn { get; init; } = (_, _) => { };

    /// <summary>Takes the key of an entry that holds nothing any more, so that another one may replace it.</summary>
    internal Action<string> MarkLost { get; init; } = _ => { };
}

/// <summary>A top-level part of a cluster file. Plans, drift, export and rehearsal all follow from it.</summary>
public abstract class ClusterSection(string name, string meaning, params SectionField[] fields)
{
    public string Name => name;

    /// <summary>One line for people who write the file.</summary>
    public string Meaning => meaning;

    public IReadOnlyList<SectionField> Fields => fields;

    /// <summary>The cluster's values by <see cref="FileKey"/>.</summary>
    internal abstract Task<Dictionary<string, string>> ReadAsync(SectionContext context, CancellationToken stop);

    /// <summary>Sets values, and waits until they are in effect. Repeating it is harmless.</summary>
    /// <param name="context">The cluster.</param>
    /// <param name="values">This section's changed keys and options. An empty value removes an entry.</param>
    /// <param name="stop">Cancels the wait.</param>
    internal abstract Task ApplyAsync(
        SectionContext context,
        IReadOnlyDictionary<string, string> values,
        CancellationToken stop
    );

    /// <summary>Why this section cannot go from its live values to the wanted ones.</summary>
    internal virtual IEnumerable<(string? Host, string Message)> Refusals(
        IReadOnlyDictionary<string, string> wanted,
        IReadOnlyDictionary<string, string> live
    ) => [];

    internal bool Has(string key) => key.StartsWith($"{name}.", StringComparison.Ordinal);

    internal Dictionary<string, string> PartOf(IEnumerable<KeyValuePair<string, string>> values) =>
        values.Where(entry => Has(entry.Key)).ToDictionary();
}
