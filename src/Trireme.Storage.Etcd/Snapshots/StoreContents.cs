using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Trireme.Storage.Etcd.Rpc;

namespace Trireme.Storage.Etcd.Snapshots;

/// <summary>What a store holds, so that two of them can be compared: one that was saved, and one that was made of it.</summary>
/// <param name="Revision">The newest revision.</param>
/// <param name="Objects">How many objects there are of each resource, such as <c>deployments.apps</c>; what is not of the API counts as <see cref="Internal"/>.</param>
/// <param name="Digest">Of every key with its value and revisions, whatever their order, in hexadecimal digits.</param>
public sealed record StoreContents(Revision Revision, IReadOnlyDictionary<string, long> Objects, string Digest)
{
    /// <summary>Name for records that the store's users keep beside API objects.</summary>
    public const string Internal = "(internal)";

    private const string Root = "/registry/";

    /// <summary>How many objects there are in all.</summary>
    public long Count => Objects.Values.Sum();

    /// <summary>Reads the database file of a member that does not run, or of a snapshot.</summary>
    /// <param name="path">The file.</param>
    /// <param name="cancellationToken">Ends the reading.</param>
    /// <exception cref="StoreCorruptException">It is damaged.</exception>
    /// <exception cref="IOException">It cannot be read.</exception>
    public static StoreContents Read(string path, CancellationToken cancellationToken = default)
    {
        using var file = BoltFile.Open(path);
        var tally = new Tally();
        foreach (var (key, value) in file.Entries("key"))
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (key.Length < 17)
            {
                throw new StoreCorruptException("The etcd database is damaged: a revision is too short");
            }

            // REVISION_PART, and a 't' behind it for a deletion.
            var revision = BinaryPrimitives.ReadInt64BigEndian(key.Span);
            tally.Newest = Math.Max(tally.Newest, revision);
            KeyValue entry;
            try
            {
                entry = KeyValue.Parser.ParseFrom(value.Span);
            }
            catch (InvalidProtocolBufferException e)
            {
                throw new StoreCorruptException($"The etcd database is damaged: revision {revision} cannot be read ({e.Message.TrimEnd('.')})");
            }

            if (key.Length > 17)
            {
                tally.Remove(entry.Key.Span);
            }
            else
            {
                tally.Put(entry);
            }
        }

        return tally.ToContents();
    }

    /// <summary>The newest revision in a database file, without reading all of it. The member may run: then it is one of the last.</summary>
    /// <exception cref="StoreCorruptException">It is damaged, or was being written.</exception>
    /// <exception cref="IOException">It cannot be read.</exception>
    public static Revision NewestRevision(string path)
    {
        using var file = BoltFile.Open(path);
        return file.LastKey("key") is { Length: >= 8 } last ? new Revision(BinaryPrimitives.ReadInt64BigEndian(last.Span)) : Revision.None;
    }

    /// <summary>Whether a verified database file has a matching key, now or in its uncompacted history.</summary>
    public static bool HasKey(string path, Func<string, bool> matches)
    {
        using var file = BoltFile.Open(path);
        foreach (var (_, value) in file.Entries("key"))
        {
            if (matches(KeyValue.Parser.ParseFrom(value.Span).Key.ToStringUtf8()))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>The newest values of the matching keys in a verified database file.</summary>
    public static Dictionary<string, byte[]> ReadValues(string path, Func<string, bool> matches)
    {
        var values = new Dictionary<string, byte[]>(StringComparer.Ordinal);
        using var file = BoltFile.Open(path);
        foreach (var (revision, value) in file.Entries("key"))
        {
            var entry = KeyValue.Parser.ParseFrom(value.Span);
            var key = entry.Key.ToStringUtf8();
            if (revision.Length > 17)
            {
                values.Remove(key);
            }
            else if (matches(key))
            {
                values[key] = entry.Value.ToByteArray();
            }
        }

        return values;
    }

    /// <summary>The resource of a key, and its namespace if it has one.</summary>
    public static (string Resource, string? Namespace) PlaceOf(string key)
    {
        if (!key.StartsWith(Root, StringComparison.Ordinal))
        {
            return (Internal, null);
        }

        // RESOURCE/[NAMESPACE/]NAME, or a group before it. Groups without a dot have resources in namespaces only.
        var parts = key[Root.Length..].Split('/');
        return parts switch
        {
            [_] => (Internal, null),
            [var group, var resource, _, ..] when parts.Length == 4 || group.Contains('.', StringComparison.Ordinal) => ($"{resource}.{group}", parts.Length == 4 ? parts[2] : null),
            _ => (parts[0], parts.Length == 3 ? parts[1] : null),
        };
    }

    /// <summary>Counts and adds up entries, of which later ones replace earlier ones.</summary>
    internal sealed class Tally
    {
        // By the beginning of the key's hash: a store may have millions of keys.
        private readonly Dictionary<UInt128, (int Resource, UInt128 Low, UInt128 High)> _entries = [];
        private readonly List<string> _resources = [];
        private readonly Dictionary<string, int> _numbers = new(StringComparer.Ordinal);

        public long Newest { get; set; }

        public void Put(KeyValue entry)
        {
            if (entry.Key.Length == 0)
            {
                return; // no key of anybody's: a restored store marks its first revision so
            }

            var resource = PlaceOf(Encoding.UTF8.GetString(entry.Key.Span)).Resource;
            if (!_numbers.TryGetValue(resource, out var number))
            {
                _numbers[resource] = number = _resources.Count;
                _resources.Add(resource);
            }

            using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
            Span<byte> numbers = stackalloc byte[24];
            BinaryPrimitives.WriteInt64BigEndian(numbers, entry.Key.Length);
            BinaryPrimitives.WriteInt64BigEndian(numbers[8..], entry.CreateRevision);
            BinaryPrimitives.WriteInt64BigEndian(numbers[16..], entry.ModRevision);
            hash.AppendData(numbers);
            hash.AppendData(entry.Key.Span);
            hash.AppendData(entry.Value.Span);
            Span<byte> digest = stackalloc byte[SHA256.HashSizeInBytes];
            hash.GetHashAndReset(digest);
            _entries[IdOf(entry.Key.Span)] = (number, MemoryMarshal.Read<UInt128>(digest), MemoryMarshal.Read<UInt128>(digest[16..]));
        }

        public void Remove(ReadOnlySpan<byte> key) => _entries.Remove(IdOf(key));

        public StoreContents ToContents()
        {
            var (low, high) = (UInt128.Zero, UInt128.Zero);
            var counts = new long[_resources.Count];
            foreach (var entry in _entries.Values)
            {
                counts[entry.Resource]++;
                low ^= entry.Low;
                high ^= entry.High;
            }

            var digest = new byte[SHA256.HashSizeInBytes];
            MemoryMarshal.Write(digest, low);
            MemoryMarshal.Write(digest.AsSpan(16), high);
            var objects = new SortedDictionary<string, long>(StringComparer.Ordinal);
            for (var i = 0; i < counts.Length; i++)
            {
                if (counts[i] > 0)
                {
                    objects[_resources[i]] = counts[i];
                }
            }

            return new StoreContents(new Revision(Newest), objects, Convert.ToHexStringLower(digest));
        }

        private static UInt128 IdOf(ReadOnlySpan<byte> key)
        {
            Span<byte> digest = stackalloc byte[SHA256.HashSizeInBytes];
            SHA256.HashData(key, digest);
            return MemoryMarshal.Read<UInt128>(digest);
        }
    }
}
