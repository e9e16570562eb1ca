using System.Security.Cryptography;
using System.Text;
using Trireme.Api.Documents;
using Trireme.Import.Reading;

namespace Trireme.Import.Planning;

/// <summary>The annotation from which a later run learns whether an object is its copy, and which side has changed.</summary>
/// <remarks>
/// It holds three digests: of the source's identity, of what was sent, and of what the target stored. They are keyed with
/// that identity, because annotations are shown and logged where a Secret's data is not.
/// </remarks>
internal sealed class ImportRecord(string sourceId)
{
    public const string Annotation = "trireme.dev/imported";
    public const string Manager = "trireme-import";

    private string Origin => Digest("origin");

    public string For(ImportItem item, ApiDocument stored) =>
        $"{Origin}.{Digest(PortableForm.Desired(item).Root)}.{Digest(PortableForm.Of(item.Kind, stored).Root)}";

    public bool IsCopy(ApiDocument live) => DigestsOf(live) is not null;

    /// <summary>Decides what to do with an item, given the target's object of its name.</summary>
    public void Compare(ImportItem item, ApiDocument? live)
    {
        var (action, reason) = live is null ? (ImportAction.Create, null) : CompareExisting(item, live);
        item.Decide(action, reason);
        item.TargetUid = action == ImportAction.Fail ? null : live?.Metadata.Uid;
    }

    private (ImportAction, string?) CompareExisting(ImportItem item, ApiDocument live)
    {
        if (live.Metadata.IsTerminating)
        {
            return (ImportAction.Fail, "It is being deleted in the target");
        }

        var (desired, current) = (PortableForm.Desired(item), PortableForm.Of(item.Kind, live));
        var isSame = ApiDocument.DeepEquals(desired, current);

        // Stopping the old workload is a step of every migration, and must not stop the new one.
        var isStopped = desired.Spec?.GetInt32("replicas") == 0 && current.Spec?.GetInt32("replicas") > 0;
        return DigestsOf(live) switch
        {
            _ when isSame => (ImportAction.Unchanged, null),
            null when IsBlankDefaultAccount(item, desired) => (ImportAction.Unchanged, null),
            null when IsBlankDefaultAccount(item, current) => (ImportAction.Update, null),
            null => (ImportAction.Keep, "The target has a different object of this name"),
            var (sent, _) when sent == Digest(desired.Root) => (ImportAction.Unchanged, null),
            _ when isStopped => (ImportAction.Keep, "It is scaled to zero in the source, and stays up in the target"),
            var (_, stored) when stored == Digest(current.Root) && !IsRestored(live) => (ImportAction.Update, null),
            _ => (ImportAction.Keep, "It has changed in both clusters since it was imported"),
        };
    }

    // "kubectl rollout undo" brings back an earlier copy together with its annotation, so the digests match.
    private static bool IsRestored(ApiDocument live) =>
        live
            .Metadata.Node.Objects("managedFields")
            .Any(entry =>
                entry.Text("manager") != Manager
                && entry.Find("fieldsV1", "f:metadata", "f:annotations", $"f:{Annotation}") is not null
            );

    // The target creates this account by itself, and the source's often carries the namespace's pull secrets.
    public static bool IsBlankDefaultAccount(ImportItem item, ApiDocument form) =>
        item is { Kind: "ServiceAccount", Name: "default" }
        && form.Metadata is { Labels: null, Annotations: null }
        && form.Root.All(pair => pair.Key is "apiVersion" or "kind" or "metadata");

    private (string Sent, string Stored)? DigestsOf(ApiDocument live) =>
        live.Metadata.GetAnnotation(Annotation)?.Split('.') is [var origin, var sent, var stored] && origin == Origin
            ? (sent, stored)
            : null;

    private string Digest(ApiNode node) =>
        Convert.ToHexStringLower(HMACSHA256.HashData(Encoding.UTF8.GetBytes(sourceId), Sorted(node).ToUtf8()), 0, 8);

    private static ApiNode Sorted(ApiNode node)
    {
        if (node is not ApiObject fields)
        {
            return node is ApiArray elements ? new ApiArray(elements.Select(Sorted)) : node;
        }

        var sorted = new ApiObject();
        foreach (var (name, value) in fields.OrderBy(pair => pair.Key, StringComparer.Ordinal))
        {
            sorted.Set(name, Sorted(value));
        }

        return sorted;
    }
}
