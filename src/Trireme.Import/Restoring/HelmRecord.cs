using System.IO.Compression;
using System.Text;
using Trireme.Api.Documents;
using Trireme.Import.Reading;
using Trireme.Primitives;

namespace Trireme.Import.Restoring;

/// <summary>One revision of a Helm release: gzipped JSON in base64, in a Secret or ConfigMap.</summary>
internal sealed class HelmRecord
{
    private const int MaxBytes = 64 << 20;

    private readonly ApiDocument _stored;
    private readonly ApiObject _release;

    /// <exception cref="ConfigurationException">The object holds no release.</exception>
    public HelmRecord(ApiDocument stored)
    {
        _stored = stored;
        try
        {
            var bytes = Base64Text.Decode(stored.Root.Text("data", "release"));
            bytes = IsSecret ? Base64Text.Decode(Encoding.ASCII.GetString(bytes)) : bytes;
            _release = ApiDocument.Parse(bytes is [0x1f, 0x8b, ..] ? Unzip(bytes) : bytes).Root;
        }
        catch (Exception error) when (error is FormatException or InvalidDataException or ApiDocumentException)
        {
            throw new ConfigurationException($"The Helm record {stored.Metadata.Name} is damaged", error);
        }
    }

    public IReadOnlyList<ApiDocument> Manifest =>
        ConfigurationException.Reading($"The Helm record {_stored.Metadata.Name}", () =>
            YamlDocuments.ParseAll(_release.Text("manifest")).SelectMany(ObjectsOf).ToList()
        );

    /// <summary>Whether the release's namespace is not the record's, as with a <c>targetNamespace</c> in Flux.</summary>
    public bool IsInstalledElsewhere =>
        _release.Text("namespace") is { Length: > 0 } target && target != _stored.Metadata.Namespace;

    private bool IsSecret => _stored.Kind == "Secret";

    public static bool IsUninstalled(ApiDocument stored) =>
        stored.Metadata.GetLabel("status") is "uninstalling" or "uninstalled";

    public static int RevisionOf(DocumentMetadata metadata) =>
        int.TryParse(metadata.GetLabel("version"), System.Globalization.CultureInfo.InvariantCulture, out var revision)
            ? revision
            : 0;

    /// <summary>Helm marks the revision before it deletes anything, and refuses to upgrade one that is so marked.</summary>
    public void MarkDeployed()
    {
        var info = _release.GetOrAddObject("info");
        (info["status"], info["description"], info["deleted"]) = ("deployed", "Restored", null);
        _stored.Metadata.SetLabel("status", "deployed");
        Save();
    }

    /// <summary>Leaves out what is not in the namespace, which uninstalling a copy would take from the original.</summary>
    public void Move(string from, string to, Func<ApiDocument, bool> isNamespaced)
    {
        var moved = Manifest
            .Where(document =>
                isNamespaced(document)
                && (document.Metadata.Namespace is null or "" || document.Metadata.Namespace == from)
            )
            .ToList();
        foreach (var document in moved.Where(document => document.Metadata.Namespace == from))
        {
            document.Metadata.Namespace = to;
        }

        _release["manifest"] = string.Concat(moved.Select(document => $"---\n{YamlDocuments.ToYaml(document.Root)}"));
        _release["namespace"] = to;

        // Their manifests may name the original's namespace too. The next upgrade renders them again.
        _release.Remove("hooks");
        Save();
    }

    // Helm installs the items of a list, and keeps the list in its manifest.
    private static IEnumerable<ApiDocument> ObjectsOf(ApiDocument document) =>
        document.Root.GetArray("items") is { } items && document.Metadata.Name is null or ""
            ? items.Objects.SelectMany(item => ObjectsOf(new ApiDocument(item)))
            : [document];

    private static byte[] Unzip(byte[] zipped)
    {
        using var source = new GZipStream(new MemoryStream(zipped), CompressionMode.Decompress);
        using var plain = new MemoryStream();
        var buffer = new byte[64 << 10];
        for (int read; (read = source.Read(buffer)) > 0; )
        {
            plain.Write(buffer, 0, plain.Length < MaxBytes ? read : throw new InvalidDataException());
        }

        return plain.ToArray();
    }

    private void Save()
    {
        using var zipped = new MemoryStream();
        using (var writer = new GZipStream(zipped, CompressionLevel.SmallestSize))
        {
            writer.Write(_release.ToUtf8());
        }

        var text = Convert.ToBase64String(zipped.ToArray());
        _stored.Root.GetOrAddObject("data")["release"] = IsSecret
            ? Convert.ToBase64String(Encoding.ASCII.GetBytes(text))
            : text;
    }
}
