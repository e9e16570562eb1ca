using System.Text.RegularExpressions;
using Trireme.Api.Corefiles;
using Trireme.Api.Documents;

namespace Trireme.Cluster.Sections;

/// <summary>The ConfigMap <c>coredns-custom</c>.</summary>
internal sealed partial class DnsSection() : ClusterSection("dns", "Cluster DNS", Custom)
{
    public static SectionField Custom { get; } =
        new(
            "dns.custom",
            "The keys of the ConfigMap coredns-custom, such as corp.server or main.override, in CoreDNS's syntax",
            new($$"""{"type":"object","additionalProperties":{{FieldSyntax.TextSchema}}}""", Parse, Write)
        )
        {
            Noun = "the DNS entry",
            IsHidden = true,
            Respell = value => string.IsNullOrWhiteSpace(value) ? "" : value,
            InLab = (entries, _) => entries.Where(entry => AsksNoServer(entry.Key, entries)),
        };

    private static string MapName => DnsSettings.ConfigMaps[0];

    internal override async Task<Dictionary<string, string>> ReadAsync(
        SectionContext context,
        CancellationToken stop
    ) =>
        (await SystemConfigMap.ReadAsync(context.Client, MapName, stop)).ToDictionary(
            entry => Custom.KeyOf(entry.Key),
            entry => entry.Value
        );

    internal override Task ApplyAsync(
        SectionContext context,
        IReadOnlyDictionary<string, string> values,
        CancellationToken stop
    ) =>
        SystemConfigMap.ChangeAsync(
            context,
            MapName,
            values.ToDictionary(entry => Custom.EntryOf(entry.Key), entry => entry.Value),
            stop
        );

    private static Dictionary<string, string> Parse(ApiNode node, string baseDirectory)
    {
        var entries = new Dictionary<string, string>();
        foreach (var (key, value) in node as ApiObject ?? throw new FormatException("must be a mapping"))
        {
            entries[key] = KeyName().IsMatch(key)
                ? FieldSyntax.ReadText(value, baseDirectory)
                : throw new FormatException($"\"{key}\" must be a name such as corp.server or main.override");
        }

        _ = DnsSettings.Parse(entries);
        return entries;
    }

    private static ApiNode Write(IReadOnlyDictionary<string, string> entries)
    {
        var map = new ApiObject();
        foreach (var (key, text) in entries)
        {
            map.Set(key, text);
        }

        return map;
    }

    // Each key is judged together with the hosts files, which it may name.
    private static bool AsksNoServer(string key, IReadOnlyDictionary<string, string> entries)
    {
        var alone = entries.Where(entry => entry.Key == key || !HasDirectives(entry.Key)).ToDictionary();
        try
        {
            return DnsSettings.Parse(alone).Blocks.SelectMany(block => block.Forwards).All(rule => rule.Servers is []);
        }
        catch (FormatException)
        {
            return false;
        }

        static bool HasDirectives(string name) =>
            name == "Corefile" || Path.GetExtension(name) is ".server" or ".override";
    }

    [GeneratedRegex(@"\A(?!\.\z|\.\.)[-._A-Za-z0-9]{1,253}\z")]
    private static partial Regex KeyName();
}
