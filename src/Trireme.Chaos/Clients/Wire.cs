using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Trireme.Api.Models;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Chaos.Histories;
using Trireme.Client;

namespace Trireme.Chaos.Clients;

/// <summary>A request as HTTP carries it.</summary>
internal readonly record struct WireRequest(HttpMethod Method, string PathAndQuery, ReadOnlyMemory<byte>? Body = null, string ContentType = "application/json");

/// <summary>The objects of the traffic, and how operations on them are spelt. The id of a write is a ConfigMap's one datum, and a Lease's holder.</summary>
/// <param name="namespace">Of the run; others keep objects there too.</param>
internal sealed class Wire(string @namespace)
{
    /// <summary>The one Lease. It is never deleted: an update would make it anew, whatever its precondition.</summary>
    public const string LeaseName = "traffic-lease";

    /// <summary>The ConfigMap that is written last, so that watchers know when they have all.</summary>
    public const string EndName = "traffic-end";

    private const string Label = "trireme.dev/traffic";
    private const string Selector = Label + "=selected";
    private const string Finalizer = "trireme.dev/traffic";

    /// <summary>The ConfigMaps that have a finalizer for all their lives. One that is added later does not hold back a deletion that Kubernetes has begun.</summary>
    public static IReadOnlyList<string> HeldNames { get; } = ["traffic-held-a", "traffic-held-b"];

    /// <summary>Few, so that clients get in each other's way.</summary>
    public static IReadOnlyList<string> Names { get; } = ["traffic-a", "traffic-b", "traffic-c", .. HeldNames, LeaseName];

    public static string ConfigMaps => ConfigMap.Resource.Plural;

    public static string Leases => Lease.Resource.Plural;

    /// <summary>The resourceVersion of an object or a list. Within a resource they are numbers that grow: Kubernetes has always made them so, and promises it since 1.35.</summary>
    public static long VersionOf(JsonElement obj) => long.Parse(Text(obj, "metadata", "resourceVersion") ?? "", NumberStyles.None, CultureInfo.InvariantCulture);

    /// <summary>The text at a path; null where there is none.</summary>
    public static string? Text(JsonElement obj, params ReadOnlySpan<string> path) => At(obj, path) is { ValueKind: JsonValueKind.String } text ? text.GetString() : null;

    /// <summary>The value at a path; undefined where there is none.</summary>
    public static JsonElement At(JsonElement obj, params ReadOnlySpan<string> path)
    {
        foreach (var field in path)
        {
            obj = obj.ValueKind == JsonValueKind.Object && obj.TryGetProperty(field, out var inner) ? inner : default;
        }

        return obj;
    }

    /// <summary>Null for an object of somebody else. One whose datum is gone has write 0, which nobody has asked for.</summary>
    /// <exception cref="FormatException">It lacks its version or uid.</exception>
    public static Item? ItemOf(JsonElement obj) => Text(obj, "metadata", "name") is { } name && (name == EndName || Names.Contains(name))
        ? new Item(
            name,
            VersionOf(obj) is > 0 and var version ? version : throw new FormatException($"{name} has no version"),
            Text(obj, "metadata", "uid") is { Length: > 0 } uid ? uid : throw new FormatException($"{name} has no uid"),
            long.TryParse(Text(obj, "data", "write") ?? Text(obj, "spec", "holderIdentity"), CultureInfo.InvariantCulture, out var write) ? write : 0,
            Text(obj, "metadata", "labels", Label) == "selected",
            At(obj, "metadata", "finalizers") is { ValueKind: JsonValueKind.Array } finalizers && finalizers.GetArrayLength() > 0,
            Text(obj, "metadata", "deletionTimestamp") is not null)
        : null;

    /// <summary>Whether it comes from an answer that is not as the API's are.</summary>
    public static bool IsUnreadable(Exception e) => e is JsonException or FormatException or OverflowException;

    /// <summary>Every write has a body, a delete too: see <see cref="ApiConnection"/>.</summary>
    /// <param name="operation">What is asked.</param>
    /// <param name="limit">Objects on a page of a list; 0 for all.</param>
    /// <param name="token">Of the page before.</param>
    public WireRequest RequestOf(Operation operation, int limit, string? token)
    {
        var resource = operation.Resource == Leases ? Lease.Resource : ConfigMap.Resource;
        var path = resource.Path(@namespace, operation.Verb == Verb.Create ? null : operation.Name);
        var version = operation.Freshness switch { Freshness.Any => "0", Freshness.NotOlderThan => $"{operation.Asked}", _ => null };
        return operation.Verb switch
        {
            Verb.Get => new(HttpMethod.Get, path + Query(("resourceVersion", version))),
            Verb.List => new(HttpMethod.Get, path + Query(
                ("resourceVersion", version),
                ("resourceVersionMatch", operation.Freshness == Freshness.NotOlderThan ? "NotOlderThan" : null),
                ("labelSelector", operation.Filtered ? Selector : null),
                ("limit", limit > 0 ? $"{limit}" : null),
                ("continue", token))),
            Verb.Create => new(HttpMethod.Post, path, Utf8(Whole(operation, resource))),
            Verb.Update or Verb.Finalize => new(HttpMethod.Put, path, Utf8(Whole(operation, resource))),
            Verb.Patch => new(HttpMethod.Patch, path, Utf8(Changed(operation)), "application/merge-patch+json"),
            Verb.JsonPatch => new(HttpMethod.Patch, path, Utf8(Replacements(Changed(operation))), "application/json-patch+json"),
            Verb.Apply => new(HttpMethod.Patch, path + Query(("fieldManager", "traffic"), ("force", "true")), Utf8(Whole(operation, resource)), "application/apply-patch+yaml"),
            _ => new(HttpMethod.Delete, path, new DeleteRequest(
                PreconditionUid: operation.ByUid ? operation.On?.Uid : null,
                PreconditionResourceVersion: operation is { ByUid: false, On: { } on } ? $"{on.Version}" : null).ToUtf8()),
        };
    }

    /// <summary>A watch of the ConfigMaps after a version, which the server ends after some seconds.</summary>
    public WireRequest WatchOf(long after, bool filtered, bool bookmarks, int seconds) => new(HttpMethod.Get, ConfigMap.Resource.Path(@namespace) + Query(
        ("watch", "true"), ("resourceVersion", $"{after}"), ("labelSelector", filtered ? Selector : null), ("allowWatchBookmarks", bookmarks ? "true" : null), ("timeoutSeconds", $"{seconds}")));

    private static string Query(params (string Key, string? Value)[] pairs) =>
        string.Concat(pairs.Where(pair => pair.Value is not null).Select((pair, i) => $"{(i == 0 ? '?' : '&')}{pair.Key}={Uri.EscapeDataString(pair.Value!)}"));

    private static byte[] Utf8(JsonNode json) => Encoding.UTF8.GetBytes(json.ToJsonString());

    /// <summary>What a write sets, and the version that it demands.</summary>
    private static JsonObject Changed(Operation write)
    {
        var metadata = new JsonObject { ["labels"] = new JsonObject { [Label] = write.Selected ? "selected" : "other" } };
        if (write.On is { } on)
        {
            metadata["resourceVersion"] = $"{on.Version}";
        }

        var (part, field) = write.Resource == Leases ? ("spec", "holderIdentity") : ("data", "write");
        return new JsonObject { ["metadata"] = metadata, [part] = new JsonObject { [field] = $"{write.Id}" } };
    }

    private static JsonObject Whole(Operation write, ResourceInfo resource)
    {
        var obj = Changed(write);
        var metadata = obj["metadata"]!;
        (obj["apiVersion"], obj["kind"], metadata["name"]) = (resource.ApiVersion, resource.Kind, write.Name);
        if (write.On is { } on)
        {
            metadata["uid"] = on.Uid;
        }

        if (write.Held && write.Verb != Verb.Finalize)
        {
            metadata["finalizers"] = new JsonArray((JsonNode)Finalizer);
        }

        return obj;
    }

    private static JsonArray Replacements(JsonObject changed) => new([..
        from part in changed
        from field in part.Value!.AsObject()
        select new JsonObject { ["op"] = "replace", ["path"] = $"/{part.Key}/{field.Key}", ["value"] = field.Value!.DeepClone() }]);
}
