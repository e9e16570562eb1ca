using System.Text.RegularExpressions;
using Trireme.Api.Corefiles;
using Trireme.Api.Documents;

namespace Trireme.Cluster.Sections;

/// <summary>The ConfigMaps <c>coredns-custom</c> and <c>coredns</c>.</summary>
internal sealed partial class DnsSection() : ClusterSection("dns", "Cluster DNS", Custom, Kubeadm)
{
    public static SectionField Custom { get; } =
        Declare(
            "dns.custom",
            "The keys of the ConfigMap coredns-custom, such as corp.server or main.override, in CoreDNS's syntax",
            "the DNS entry"
        );

    public static SectionField Kubeadm { get; } =
        Declare("dns.coredns", "The keys of kubeadm's ConfigMap coredns, such as Corefile", "the coredns entry");

    private IEnumerable<(SectionField Field, string Name)> Maps => Fields.Zip(DnsSettings.ConfigMaps);

    internal override async Task<Dictionary<string, string>> ReadAsync(SectionContext context, CancellationToken stop)
    {
        var values = new Dictionary<string, string>();
        foreach (var (field, name) in Maps)
        {
            foreach (var (key, text) in await SystemConfigMap.ReadAsync(context.Client, name, stop))
            {
                values[field.KeyOf(key)] = text;
            }
        }

        return values;
    }

    internal override async Task ApplyAsync(
        SectionContext context,
        IReadOnlyDictionary<string, string> values,
        CancellationToken stop
    )
    {
        foreach (var (field, name) in Maps)
        {
            var changes = values
                .Where(entry => field.Has(entry.Key))
                .ToDictionary(entry => field.EntryOf(entry.Key), entry => entry.Value);
            if (changes.Count > 0)
            {
                await SystemConfigMap.ChangeAsync(context, name, changes, stop);
            }
        }
    }

    private static SectionField Declare(string path, string meaning, string noun) =>
        new(
            path,
            meaning,
            new($$"""{"type":"object","additionalProperties":{{FieldSyntax.TextSchema}}}""", Parse, Write)
        )
        {
            Noun = noun,
            IsHidden = true,
            Respell = value => string.IsNullOrWhiteSpace(value) ? "" : value,
            InLab = (entries, _) => entries.Where(entry => AsksNoServer(entry.Key, entries)),
        };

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
