using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Devices.Claims;

namespace Trireme.Kubelet.Devices;

/// <summary>A checkpointed list for each pod. It is in the pod's directory, so orphan cleanup finds its pod.</summary>
internal sealed class PodRecords<T>
{
    private readonly KubeletPaths _paths;
    private readonly string _fileName;
    private readonly JsonTypeInfo<T[]> _json;

    // Null stands for a file that cannot be read.
    private readonly ConcurrentDictionary<string, T[]?> _records = new(StringComparer.Ordinal);

    public PodRecords(KubeletPaths paths, string fileName, JsonTypeInfo<T[]> json)
    {
        (_paths, _fileName, _json) = (paths, fileName, json);
        foreach (
            var directory in Directory.GetDirectories(paths.Pods).Where(d => File.Exists(Path.Combine(d, fileName)))
        )
        {
            _records[Path.GetFileName(directory)] = Read(Path.Combine(directory, fileName));
        }
    }

    /// <summary>The UIDs of the pods whose file is damaged.</summary>
    public IEnumerable<string> Damaged => _records.Where(pod => pod.Value is null).Select(pod => pod.Key);

    public T[] Of(string uid) => _records.GetValueOrDefault(uid) ?? [];

    public IEnumerable<T> OfOthers(string uid) =>
        _records.Where(pod => pod.Key != uid).SelectMany(pod => pod.Value ?? []);

    /// <summary>Replaces a pod's list. Calls for one pod must not overlap.</summary>
    /// <exception cref="IOException">The file cannot be written, and the list is unchanged.</exception>
    public void Set(string uid, T[] records)
    {
        var store = new CheckpointStore(_paths.Pod(uid));
        if (records.Length > 0)
        {
            Directory.CreateDirectory(_paths.Pod(uid));
            store.Save(_fileName, JsonSerializer.SerializeToUtf8Bytes(records, _json));
            _records[uid] = records;
        }
        else if (_records.ContainsKey(uid))
        {
            store.Delete(_fileName);
            _records.TryRemove(uid, out _);
        }
    }

    private T[]? Read(string path)
    {
        try
        {
            var records = JsonSerializer.Deserialize(File.ReadAllText(path), _json);
            return records?.Any(record => record is null) == false ? records : null;
        }
        catch (Exception e) when (e is JsonException or IOException)
        {
            return null;
        }
    }
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(DeviceAllocation[]))]
[JsonSerializable(typeof(ClaimRecord[]))]
internal sealed partial class RecordJson : JsonSerializerContext;
