using System.Buffers.Text;
using System.Numerics;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using Trireme.Api;
using Trireme.Storage;

namespace Trireme.ApiServer.Cacher;

/// <summary>
/// Makes cached objects from stored ones: one scan finds the labels and the selectable fields and splices the resourceVersion in.
/// The only place where the read path looks into an object.
/// </summary>
public sealed class ObjectIndexer
{
    // More than a large cluster has nodes.
    private const int InternedMax = 32_768;
    private static ReadOnlySpan<byte> VersionProperty => "\"resourceVersion\":\""u8;

    private readonly byte[][][] _paths;
    private readonly string[] _defaults;

    // Of the object that is being read.
    private readonly string[] _fields;
    private readonly List<string> _labels = [];

    private readonly (int Source, int Reporter) _ofEvents; // -1 for what is no Event
    private readonly HashSet<string> _interned = new(StringComparer.Ordinal);
    private readonly HashSet<string>.AlternateLookup<ReadOnlySpan<char>> _internedBySpan;

    /// <param name="fieldPaths">Selectable fields beside metadata.name and metadata.namespace, for example <c>spec.nodeName</c>; at most 64.</param>
    public ObjectIndexer(IReadOnlyList<string> fieldPaths)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(fieldPaths.Count, 64);
        _paths = [.. fieldPaths.Select(path => Steps(JsonPath(path)).Select(Encoding.UTF8.GetBytes).ToArray())];
        _defaults = [.. fieldPaths.Select(AbsentValue)];
        _fields = new string[_defaults.Length];
        _ofEvents = (fieldPaths.ToList().IndexOf("source"), fieldPaths.ToList().IndexOf("reportingComponent"));
        _internedBySpan = _interned.GetAlternateLookup<ReadOnlySpan<char>>();
    }

    /// <summary>Whether objects and arrays that are of no interest are passed by their brackets, and not checked to be JSON: for what a server has just written.</summary>
    public bool Leaps { get; init; }

    /// <summary>Reads a stored value. Not thread-safe: strings that repeat are shared between objects.</summary>
    /// <param name="key">Its key in the store.</param>
    /// <param name="namespace">Null for a cluster-scoped object.</param>
    /// <param name="name">Its name.</param>
    /// <param name="value">What is stored.</param>
    /// <param name="revision">Becomes its resourceVersion.</param>
    /// <param name="previous">The version before, whose labels and fields are shared if they are the same.</param>
    /// <exception cref="JsonException">The value is no object of the API.</exception>
    public CacheEntry Read(string key, string? @namespace, string name, ReadOnlySpan<byte> value, Revision revision, CacheEntry? previous = null)
    {
        var scan = new Scan { Value = value };
        _defaults.CopyTo(_fields, 0);
        _labels.Clear();
        var reader = new Utf8JsonReader(value, new JsonReaderOptions { MaxDepth = JsonDepth.Read });
        if (!reader.Read() || reader.TokenType != JsonTokenType.StartObject)
        {
            throw new JsonException($"Value of {key} is not a JSON object");
        }

        var allPaths = _paths.Length == 64 ? ulong.MaxValue : (1UL << _paths.Length) - 1;
        ReadObject(ref reader, ref scan, 0, allPaths);
        if (scan.MetadataLength == 0)
        {
            throw new JsonException($"Value of {key} has no metadata");
        }

        // Events of the newer API have no source, and are found by who reported them.
        if (_ofEvents is ( >= 0 and var source, >= 0 and var reporter) && _fields[source].Length == 0)
        {
            _fields[source] = _fields[reporter];
        }

        Span<byte> digits = stackalloc byte[20];
        Utf8Formatter.TryFormat(revision.Value, digits, out var digitCount);
        var at = scan.MetadataStart + 1;
        var versionStart = at + VersionProperty.Length;
        var inserted = VersionProperty.Length + digitCount + (scan.MetadataIsEmpty ? 1 : 2);
        var utf8 = GC.AllocateUninitializedArray<byte>(value.Length + inserted);
        value[..at].CopyTo(utf8);
        VersionProperty.CopyTo(utf8.AsSpan(at));
        digits[..digitCount].CopyTo(utf8.AsSpan(versionStart));
        (scan.MetadataIsEmpty ? "\""u8 : "\","u8).CopyTo(utf8.AsSpan(versionStart + digitCount));
        value[at..].CopyTo(utf8.AsSpan(at + inserted));
        return new CacheEntry(
            key, @namespace, name, revision, utf8, versionStart, scan.MetadataStart, scan.MetadataLength + inserted,
            (previous?.Labels ?? LabelPairs.None).With(CollectionsMarshal.AsSpan(_labels)),
            previous is not null && previous.Fields.AsSpan().SequenceEqual(_fields) ? previous.Fields : [.. _fields]);
    }

    /// <summary>Selectable names that differ from the place of the value.</summary>
    private static string JsonPath(string path) => path switch
    {
        "source" => "source.component",
        "status.successful" => "status.succeeded",
        _ => path,
    };

    /// <summary>Names on the way to a value; the last may stand in brackets, because the keys of annotations have dots.</summary>
    private static string[] Steps(string path) =>
        path.IndexOf('[', StringComparison.Ordinal) is var bracket and > 0 && path[^1] == ']' ? [.. path[..bracket].Split('.'), path[(bracket + 1)..^1]] : path.Split('.');

    /// <summary>What a selector sees when the field is absent: the zero of its type, as Kubernetes prints it.</summary>
    private static string AbsentValue(string path) => path switch
    {
        "spec.unschedulable" or "spec.hostNetwork" => "false",
        "status.replicas" or "status.successful" => "0",
        _ => "",
    };

    private void ReadObject(ref Utf8JsonReader reader, ref Scan scan, int depth, ulong candidates)
    {
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            if (depth == 0 && scan.MetadataLength != 0 && candidates == 0)
            {
                return;
            }

            var isMetadata = depth == 0 && reader.ValueTextEquals("metadata"u8);
            var isLabels = depth == 1 && scan.InMetadata && reader.ValueTextEquals("labels"u8);
            var below = 0UL;
            for (var left = candidates; left != 0; left &= left - 1)
            {
                var i = BitOperations.TrailingZeroCount(left);
                if (depth < _paths[i].Length && reader.ValueTextEquals(_paths[i][depth]))
                {
                    below |= 1UL << i;
                }
            }

            reader.Read();
            if (isMetadata && reader.TokenType == JsonTokenType.StartObject)
            {
                scan.MetadataStart = scan.Passed + (int)reader.TokenStartIndex;
                scan.InMetadata = true;
                scan.MetadataIsEmpty = true;
                ReadObject(ref reader, ref scan, 1, below);
                scan.InMetadata = false;
                scan.MetadataLength = scan.Passed + (int)reader.BytesConsumed - scan.MetadataStart;
                continue;
            }

            scan.MetadataIsEmpty &= !scan.InMetadata;
            if (isLabels && reader.TokenType == JsonTokenType.StartObject)
            {
                ReadLabels(ref reader);
            }
            else if (below != 0 && reader.TokenType == JsonTokenType.StartObject)
            {
                ReadObject(ref reader, ref scan, depth + 1, below);
            }
            else if (below != 0)
            {
                SetField(ref reader, depth, below);
            }
            else if (Leaps && reader.TokenType is JsonTokenType.StartObject or JsonTokenType.StartArray)
            {
                Leap(ref reader, ref scan);
            }
            else
            {
                reader.Skip();
            }
        }
    }

    /// <summary>Goes to the end of the object or array that has just begun. Nine tenths of a pod are of no interest, and the reader would check every token of them.</summary>
    private static void Leap(ref Utf8JsonReader reader, ref Scan scan)
    {
        var start = scan.Passed + (int)reader.TokenStartIndex;
        scan.Passed = JsonBrackets.Closing(scan.Value[start..]) is >= 0 and var length ? start + length : throw new JsonException("A bracket is not closed");
        reader = new Utf8JsonReader(scan.Value[scan.Passed..], isFinalBlock: true, reader.CurrentState);
        reader.Read();
    }

    private void ReadLabels(ref Utf8JsonReader reader)
    {
        _labels.Clear();
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            var key = Intern(ref reader);
            reader.Read();
            if (reader.TokenType == JsonTokenType.String)
            {
                _labels.Add(key);
                _labels.Add(Intern(ref reader));
            }
            else
            {
                reader.Skip();
            }
        }
    }

    private void SetField(ref Utf8JsonReader reader, int depth, ulong matching)
    {
        var value = reader.TokenType switch
        {
            JsonTokenType.String => Intern(ref reader),
            JsonTokenType.True => "true",
            JsonTokenType.False => "false",
            JsonTokenType.Number => Encoding.ASCII.GetString(reader.ValueSpan),
            _ => null,
        };
        reader.Skip();
        for (var i = 0; value is not null && i < _paths.Length; i++)
        {
            if ((matching & (1UL << i)) != 0 && _paths[i].Length == depth + 1)
            {
                _fields[i] = value;
            }
        }
    }

    /// <summary>The current string, shared with earlier objects: labels, nodes and phases are few.</summary>
    private string Intern(ref Utf8JsonReader reader)
    {
        if (reader.ValueSpan.Length > 256)
        {
            return reader.GetString()!;
        }

        Span<char> buffer = stackalloc char[256];
        var chars = buffer[..reader.CopyString(buffer)];
        if (_internedBySpan.TryGetValue(chars, out var known))
        {
            return known;
        }

        if (_interned.Count >= InternedMax)
        {
            _interned.Clear();
        }

        var text = chars.ToString();
        _interned.Add(text);
        return text;
    }

    private ref struct Scan
    {
        public ReadOnlySpan<byte> Value;

        /// <summary>Where in the value the present reader began.</summary>
        public int Passed;

        public int MetadataStart;
        public int MetadataLength;
        public bool MetadataIsEmpty;
        public bool InMetadata;
    }
}
