namespace Trireme.Cluster.Sections;

/// <summary>The sections of a cluster file beside <c>settings</c> and <c>hosts</c>.</summary>
public static class SectionTable
{
    /// <summary>In the order in which they are applied. Storage takes longest, and so comes last.</summary>
    public static IReadOnlyList<ClusterSection> All { get; } =
    [new TrustSection(), new LoadBalancerSection(), new DnsSection(), new FailoverSection(), new StorageSection()];

    internal static IEnumerable<SectionField> Fields => All.SelectMany(section => section.Fields);

    internal static bool IsSetting(string key) => !All.Any(section => section.Has(key));

    /// <summary>The field of any key, also of a setting; null for a key of a newer version.</summary>
    internal static SectionField? Find(string key) =>
        IsSetting(key) ? SettingFields.Find(key) : Fields.FirstOrDefault(field => field.Has(key));

    /// <summary>The entries of each field and host, in a fixed order.</summary>
    internal static IEnumerable<(SectionField Field, string? Host, SortedDictionary<string, string> Entries)> Group(
        IEnumerable<KeyValuePair<string, string>> values
    )
    {
        var known = values
            .OrderBy(value => value.Key, StringComparer.Ordinal)
            .Select(value => (Field: Find(value.Key), value.Key, value.Value))
            .Where(value => value.Field is not null);
        foreach (var group in known.GroupBy(value => (value.Field!.Path, Host: FileKey.HostOf(value.Key))))
        {
            var field = group.First().Field!;
            var entries = group.ToDictionary(value => field.EntryOf(value.Key), value => value.Value);
            yield return (field, group.Key.Host, new(entries, StringComparer.Ordinal));
        }
    }
}
