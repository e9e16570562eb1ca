using System.Net;
using Trireme.Cluster.Daemons;
using Trireme.Primitives;

namespace Trireme.Cluster.Members;

/// <summary>Tells a machine's components where Ceph's monitors are, without the API.</summary>
public sealed class KnownMonitors(string? dataDirectory)
{
    /// <summary>Gives components the machine's data directory. An older version would refuse a flag.</summary>
    public const string DirectoryVariable = "TRIREME_CEPH_MACHINE_DIR";

    private IReadOnlyList<IPAddress> _last = [];

    /// <summary>Empty without replicated storage. If the disk has failed, the last addresses that could be read.</summary>
    public IReadOnlyList<IPAddress> Read()
    {
        try
        {
            if (
                dataDirectory is { Length: > 0 }
                && NodeState.LoadCluster(new CephDirectory(new(dataDirectory))) is { } cluster
            )
            {
                _last = [.. cluster.Monitors.Select(monitor => IPAddress.Parse(monitor.Address))];
            }
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            // The supervisor reports the file, and writes it again.
        }

        return _last;
    }
}
