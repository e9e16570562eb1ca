using System.Text;
using Trireme.Primitives;

namespace Trireme.Component.Reachability;

/// <summary>Where a node stands in a cluster with two sides and a witness.</summary>
public enum SideStanding
{
    /// <summary>Nothing is known against it. Also in every other cluster.</summary>
    Connected,

    /// <summary>It reaches neither the other side nor the witness, which may be continuing without it.</summary>
    Alone,

    /// <summary>The witness has chosen the other side.</summary>
    Excluded,
}

/// <summary>Passes the <see cref="SideStanding"/> from the supervisor to the node's components.</summary>
/// <remarks>The file exists only while the node is not connected. It expires unless it is rewritten.</remarks>
public sealed class SideFile(string path, TimeProvider time)
{
    public const string DefaultPath = "/run/trireme-dns/side";

    private readonly VerdictFile _file = new(path, time);

    public SideStanding Current =>
        Enum.TryParse<SideStanding>(_file.ReadText(), out var standing) ? standing : SideStanding.Connected;

    public void Write(SideStanding standing)
    {
        if (standing != SideStanding.Connected)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            AtomicFile.Write(path, Encoding.UTF8.GetBytes(standing.ToString()), durable: false);
        }
        else if (File.Exists(path))
        {
            File.Delete(path);
        }
    }
}
