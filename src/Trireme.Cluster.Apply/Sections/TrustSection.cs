using Trireme.Api.Documents;
using Trireme.Cluster.Packaging;
using Trireme.Cluster.Upgrades;

namespace Trireme.Cluster.Sections;

/// <summary>What <c>trireme upgrade trust</c> changes.</summary>
internal sealed class TrustSection() : ClusterSection("trust", "Who may sign this cluster's releases", Keys)
{
    public static SectionField Keys { get; } =
        new(
            "trust.keys",
            "Public keys in PEM format, one of which must have signed each release",
            new($$"""{"type":"array","items":{{FieldSyntax.TextSchema}}}""", Parse, entries =>
                ApiArray.OfStrings(entries.Values)
            )
        )
        {
            Noun = "the release key",
            IsHidden = true,
            InLab = SectionField.Unchanged,
        };

    internal override async Task<Dictionary<string, string>> ReadAsync(
        SectionContext context,
        CancellationToken stop
    ) =>
        (await new ReleaseTrust(context.Client).ReadAsync(stop))
            .DistinctBy(key => key.Fingerprint)
            .ToDictionary(key => Keys.KeyOf(key.Fingerprint), key => key.Pem);

    internal override async Task ApplyAsync(
        SectionContext context,
        IReadOnlyDictionary<string, string> values,
        CancellationToken stop
    )
    {
        // New keys come first: a cluster without any accepts unsigned releases.
        var trust = new ReleaseTrust(context.Client);
        foreach (var pem in values.Values.Where(pem => pem.Length > 0))
        {
            await trust.AddAsync(ReleaseKey.Parse(pem, Keys.Path), stop);
        }

        foreach (var key in (await ReadAsync(context, stop)).Keys.Where(key => values.GetValueOrDefault(key) == ""))
        {
            await trust.RemoveAsync(Keys.EntryOf(key), stop);
        }
    }

    private static Dictionary<string, string> Parse(ApiNode node, string baseDirectory) =>
        (node as ApiArray ?? throw new FormatException("must be a list"))
            .Select(item => ReleaseKey.Parse(FieldSyntax.ReadText(item, baseDirectory), "an entry"))
            .DistinctBy(key => key.Fingerprint)
            .ToDictionary(key => key.Fingerprint, key => key.Pem);
}
