using System.Text;
using System.Text.Json;
using Trireme.Api.Models;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Volumes;
using Trireme.Ceph;

namespace Trireme.Volumes.Controllers;

/// <summary>A custom resource of the snapshot API. It is kept as JSON, and changed only by patches.</summary>
internal abstract class SnapshotObject
{
    public const string Group = "snapshot.storage.k8s.io";

    private JsonElement _json;

    public string? ApiVersion { get; set; }

    public string? Kind { get; set; }

    public ObjectMeta Metadata { get; set; } = new();

    public bool IsReady => Find("status", "readyToUse").ValueKind == JsonValueKind.True;

    public string? Error => Text("status", "error", "message");

    public string? Text(params ReadOnlySpan<string> path) =>
        Find(path) is { ValueKind: JsonValueKind.String } value && value.GetString() is { Length: > 0 } text
            ? text
            : null;

    public long Number(params ReadOnlySpan<string> path) =>
        Find(path) is { ValueKind: JsonValueKind.Number } value && value.TryGetInt64(out var number) ? number : 0;

    public void Write(Utf8JsonWriter writer) => _json.WriteTo(writer);

    protected static T Read<T>(ref ModelReader reader)
        where T : SnapshotObject, IKubernetesObject<T>, new()
    {
        using var document = JsonDocument.Parse(reader.ReadRaw().Utf8);
        var value = new T { ApiVersion = T.Resource.ApiVersion, Kind = T.Resource.Kind };
        value._json = document.RootElement.Clone();
        if (value.Find("metadata") is { ValueKind: JsonValueKind.Object } metadata)
        {
            value.Metadata = ModelJson.Read<ObjectMeta>(Encoding.UTF8.GetBytes(metadata.GetRawText()));
        }

        return value;
    }

    private JsonElement Find(params ReadOnlySpan<string> path)
    {
        var value = _json;
        foreach (var name in path)
        {
            value =
                value.ValueKind == JsonValueKind.Object && value.TryGetProperty(name, out var child) ? child : default;
        }

        return value;
    }
}

internal sealed class VolumeSnapshot : SnapshotObject, IKubernetesObject<VolumeSnapshot>
{
    public static ResourceInfo Resource { get; } = new(Group, "v1", "VolumeSnapshot", "volumesnapshots", true);

    public string? SourceClaim => Text("spec", "source", "persistentVolumeClaimName");

    public string? BoundContent => Text("status", "boundVolumeSnapshotContentName");

    /// <summary>Kubernetes' snapshot controller derives the same name, so the two never create two contents.</summary>
    public string ContentName =>
        Text("spec", "source", "volumeSnapshotContentName") ?? VolumeSnapshotContent.NamePrefix + Metadata.Uid;

    public static VolumeSnapshot Read(ref ModelReader reader) => Read<VolumeSnapshot>(ref reader);
}

internal sealed class VolumeSnapshotContent : SnapshotObject, IKubernetesObject<VolumeSnapshotContent>
{
    public const string NamePrefix = "snapcontent-";

    /// <summary>Holds <see cref="OriginUid"/> if that VolumeSnapshot did not exist when the content appeared.</summary>
    public const string RestoredAnnotation = $"{ReplicatedStorage.Driver}/restored-from";

    /// <summary>Holds the content's own UID if its VolumeSnapshot was deleted before it was ready.</summary>
    public const string AbandonedAnnotation = $"{ReplicatedStorage.Driver}/abandoned";

    public static ResourceInfo Resource { get; } =
        new(Group, "v1", "VolumeSnapshotContent", "volumesnapshotcontents", false);

    public bool IsOurs => Text("spec", "driver") == ReplicatedStorage.Driver;

    public bool DeletesData => Text("spec", "deletionPolicy") == "Delete";

    public string? SnapshotNamespace => Text("spec", "volumeSnapshotRef", "namespace");

    public string? SnapshotName => Text("spec", "volumeSnapshotRef", "name");

    public string? SnapshotUid => Text("spec", "volumeSnapshotRef", "uid");

    /// <summary>The VolumeSnapshot that it was made for. Its name still says so if a manifest omits the UID.</summary>
    public string? OriginUid =>
        SourceVolume is not null
        && Metadata.Name is { } name
        && name.StartsWith(NamePrefix, StringComparison.Ordinal)
        && Guid.TryParse(name.AsSpan(NamePrefix.Length), out _)
            ? name[NamePrefix.Length..]
            : SnapshotUid;

    /// <summary>Whether it comes from a saved manifest, and has not been bound since.</summary>
    public bool IsRestored =>
        Metadata.Annotations?.GetValueOrDefault(RestoredAnnotation) is { } origin
        && (SnapshotUid is null || SnapshotUid == origin);

    /// <summary>Whether it is restored, or has not been checked for that yet.</summary>
    public bool MayBeRestored =>
        IsRestored
        || (
            !IsReady
            && OriginUid is not null
            && Metadata.Annotations?.GetValueOrDefault(AbandonedAnnotation) != Metadata.Uid
        );

    public long RestoreSize => Number("status", "restoreSize");

    /// <summary>Null if the content imports an existing snapshot.</summary>
    public VolumeHandle? SourceVolume => VolumeHandle.Parse(Text("spec", "source", "volumeHandle"));

    public SnapshotHandle? Handle =>
        SnapshotHandle.Parse(
            Text("status", "snapshotHandle")
                ?? Text("spec", "source", "snapshotHandle")
                ?? $"{SourceVolume}@{SnapshotHandle.Prefix}{OriginUid ?? Metadata.Uid}"
        );

    public static VolumeSnapshotContent Read(ref ModelReader reader) => Read<VolumeSnapshotContent>(ref reader);

    /// <summary>Whether the content is bound to the snapshot, or reserved for its name.</summary>
    public bool IsFor(VolumeSnapshot snapshot) =>
        SnapshotNamespace == snapshot.Metadata.Namespace
        && SnapshotName == snapshot.Metadata.Name
        && (SnapshotUid is null || SnapshotUid == snapshot.Metadata.Uid);
}

internal sealed class VolumeSnapshotClass : SnapshotObject, IKubernetesObject<VolumeSnapshotClass>
{
    public const string DefaultAnnotation = "snapshot.storage.kubernetes.io/is-default-class";

    public static ResourceInfo Resource { get; } =
        new(Group, "v1", "VolumeSnapshotClass", "volumesnapshotclasses", false);

    public bool IsDefault => Metadata.Annotations?.GetValueOrDefault(DefaultAnnotation) == "true";

    public static VolumeSnapshotClass Read(ref ModelReader reader) => Read<VolumeSnapshotClass>(ref reader);
}
