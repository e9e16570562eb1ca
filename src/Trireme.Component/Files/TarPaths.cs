using System.Security.Cryptography;
using System.Text;

namespace Trireme.Component.Files;

/// <summary>Checks that an archive's paths stay below its directory, and lead through none of its symbolic links.</summary>
/// <remarks>
/// Paths are kept as hashes, so their length costs no memory. A collision can only refuse an archive, and the next
/// attempt has another seed.
/// </remarks>
internal sealed class TarPaths
{
    private const ulong FnvPrime = 0x100000001B3;

    private readonly ulong _root = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong)));
    private readonly HashSet<ulong> _symbolicLinks = [];
    private readonly HashSet<ulong> _directories = [];

    /// <exception cref="UnsafeArchiveException">The entry could reach outside.</exception>
    public void Add(byte type, ReadOnlySpan<byte> path, ReadOnlySpan<byte> target)
    {
        var place = Resolve(path);
        if (_symbolicLinks.Contains(place))
        {
            throw Refusal(path, "would replace a symbolic link");
        }

        if (type == TarBlock.Directory)
        {
            _directories.Add(place);
            return;
        }

        // GNU tar takes a file with a final slash for a directory, and then its data for headers.
        var namesDirectory = place == _root || path.EndsWith("/"u8) || path.EndsWith("/."u8);
        if (namesDirectory || _directories.Contains(place))
        {
            throw Refusal(path, "would replace a directory");
        }

        var copiesSymbolicLink = type == TarBlock.HardLink && _symbolicLinks.Contains(Resolve(target));
        if (type == TarBlock.SymbolicLink || copiesSymbolicLink)
        {
            _symbolicLinks.Add(place);
        }
    }

    private static UnsafeArchiveException Refusal(ReadOnlySpan<byte> path, string reason) =>
        new($"the path '{Encoding.UTF8.GetString(path[..Math.Min(path.Length, 100)])}' {reason}");

    /// <returns>The same hash for every spelling of the path.</returns>
    private ulong Resolve(ReadOnlySpan<byte> path)
    {
        if (path is [] or [(byte)'/', ..] || path.Contains((byte)0))
        {
            throw Refusal(path, "is not a relative path");
        }

        var hash = _root;
        foreach (var range in path.Split((byte)'/'))
        {
            var name = path[range];
            if (name.SequenceEqual(".."u8))
            {
                throw Refusal(path, "contains '..'");
            }

            if (_symbolicLinks.Contains(hash))
            {
                throw Refusal(path, "leads through a symbolic link");
            }

            hash = name is [] or [(byte)'.'] ? hash : Append(hash, name);
        }

        return hash;
    }

    private static ulong Append(ulong hash, ReadOnlySpan<byte> name)
    {
        foreach (var value in name)
        {
            hash = (hash ^ value) * FnvPrime;
        }

        return (hash ^ '/') * FnvPrime;
    }
}
