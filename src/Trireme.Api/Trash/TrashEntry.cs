using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Schema;

namespace Trireme.Api.Trash;

/// <summary>A deleted object, as the API server keeps and lists it.</summary>
/// <param name="Id">Names the entry in requests.</param>
/// <param name="Revision">Orders deletions, whatever the servers' clocks say.</param>
/// <param name="Deleted">When the deletion was requested.</param>
/// <param name="Record">The stored fields, with the object or, in a list, only its metadata.</param>
public sealed record TrashEntry(string Id, long Revision, DateTimeOffset Deleted, ApiObject Record)
{
    /// <summary>For administrators: GET lists, POST reads the given IDs, and DELETE removes them or all.</summary>
    public const string Path = "/trash";

    /// <summary>Also for nodes, which see their own: GET lists volumes by name, and DELETE removes one.</summary>
    public const string VolumesPath = "/trash/volumes";

    public ApiDocument Document { get; } = new(Record.GetOrAddObject("object"));

    public string User => Record.GetString("user") ?? "";

    /// <summary>Tells the namespace from earlier and later ones of its name.</summary>
    public string? NamespaceUid => Record.GetString("namespaceUid");

    public ResourceInfo Resource => ResourceOf(Document, Record.GetString("plural") ?? "");

    public static ResourceInfo ResourceOf(ApiDocument document, string plural)
    {
        var version = GroupVersion.Of(document.ApiVersion);
        return new(version.Group, version.Version, document.Kind, plural, document.Metadata.Namespace is [_, ..]);
    }

    public static TrashEntry FromJson(ApiObject item) =>
        new(
            item.GetString("id") ?? "",
            item.GetInt64("revision") ?? 0,
            DateTimeOffset.FromUnixTimeMilliseconds(item.GetInt64("deleted") ?? 0),
            item.GetOrAddObject("record")
        );

    public ApiObject ToJson() =>
        new()
        {
            ["id"] = Id,
            ["revision"] = Revision,
            ["deleted"] = Deleted.ToUnixTimeMilliseconds(),
            ["record"] = Record,
        };
}
