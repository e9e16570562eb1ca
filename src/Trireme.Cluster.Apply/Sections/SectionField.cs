namespace Trireme.Cluster.Sections;

/// <summary>What a lab uses in place of the real cluster's addresses, backup target and disks.</summary>
/// <param name="Pool">Its load balancer addresses.</param>
/// <param name="BackupDirectory">A directory that all of its machines share.</param>
/// <param name="DiskBytes">The size of the largest file that it gives a machine as a disk.</param>
public sealed record LabStandIns(string Pool, string BackupDirectory, long DiskBytes);

/// <summary>Returns the entries that a lab gets in place of a field's own.</summary>
internal delegate IEnumerable<KeyValuePair<string, string>> LabRule(
    IReadOnlyDictionary<string, string> entries,
    LabStandIns lab
);

/// <summary>A field of a cluster file. It holds named entries; a scalar is one entry without a name.</summary>
/// <param name="Path"><c>SECTION.NAME</c>, or the key of a setting.</param>
/// <param name="Meaning">One line for people who write the file.</param>
/// <param name="Syntax">How it is written.</param>
public sealed record SectionField(string Path, string Meaning, FieldSyntax Syntax)
{
    /// <summary>Its key in the section, or in a host's entry.</summary>
    public string Name => Path[(Path.IndexOf('.', StringComparison.Ordinal) + 1)..];

    /// <summary>A scalar's value in a new cluster.</summary>
    public string Default { get; init; } = "";

    /// <summary>Whether it is written in each entry of <c>hosts</c>, and not in its section.</summary>
    public bool IsOfHost { get; init; }

    /// <summary>Whether it only says how to apply other fields, and so is never compared.</summary>
    internal bool IsOption { get; init; }

    /// <summary>Whether its value is a secret or a long text, which plans do not print.</summary>
    internal bool IsHidden { get; init; }

    /// <summary>What people call one of its entries.</summary>
    internal string Noun { get; init; } = "the entry";

    /// <summary>Why removing it from the file changes nothing; null if that restores the default.</summary>
    internal string? KeptBecause { get; init; }

    /// <summary>By default a lab gets nothing, so that a new field cannot reach outside by oversight.</summary>
    internal LabRule InLab { get; init; } = (_, _) => [];

    internal Func<string, string> Respell { get; init; } = value => value;

    internal static LabRule Unchanged { get; } = (entries, _) => entries;

    /// <summary>The one spelling of a value, which is empty for the default.</summary>
    internal string Canonical(string value) => Respell(value) is var usual && usual != Default ? usual : "";

    internal bool Has(string key) => key.Split('/', '@')[0] == Path;

    internal string KeyOf(string entry = "", string? host = null) => FileKey.Of(Path, entry, host);

    internal string EntryOf(string key) => FileKey.WithoutHost(key)[Path.Length..] is ['/', .. var entry] ? entry : "";

    /// <summary>A key as people read it, without its host.</summary>
    internal string Label(string key) => EntryOf(key) is { Length: > 0 } entry ? $"{Noun} {entry}" : Path;

    /// <summary>A canonical value as people read it.</summary>
    internal string Print(string value) =>
        (value, Default) switch
        {
            ("", "") => "the default",
            ("", _) => Default,
            _ => value,
        };
}
