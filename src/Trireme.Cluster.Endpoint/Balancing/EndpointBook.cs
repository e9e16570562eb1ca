using Microsoft.Extensions.Logging;

namespace Trireme.Cluster.Balancing;

/// <summary>
/// What a running supervisor knows of the other servers: on disk for the next start, and here as long as the disk does not take it. A full disk parts no machine from
/// the API. Thread-safe.
/// </summary>
internal sealed class EndpointBook(MachineDirectory directory, ILogger logger)
{
    private readonly Lock _lock = new(); // guards the fields, and makes each change one step
    private KnownEndpoints? _unsaved;
    private KnownEndpoints? _loaded;
    private (DateTime Written, long Length) _loadedStamp;

    /// <summary>The newest there is.</summary>
    public KnownEndpoints Known
    {
        get
        {
            lock (_lock)
            {
                return _unsaved ?? LoadIfChanged();
            }
        }
    }

    /// <summary>Makes a change and writes it; what could not be written the last time is tried again.</summary>
    /// <param name="change">Returns the same object when there is nothing to change.</param>
    /// <returns>What is known from now on.</returns>
    public KnownEndpoints Change(Func<KnownEndpoints, KnownEndpoints> change)
    {
        lock (_lock)
        {
            var known = Known;
            var next = change(known);
            if (ReferenceEquals(next, known) && _unsaved is null)
            {
                return known;
            }

            var reason = next.TrySave(directory);
            if (reason is not null && _unsaved is null)
            {
                logger.LogWarning("Failed to save the API server list to {Path} for the next restart: {Reason}", directory.Endpoints, reason);
            }

            _unsaved = reason is null ? null : next;
            _loaded = null;
            return next;
        }
    }

    /// <summary>Believes the file again, after init or join have written it.</summary>
    public void Reload()
    {
        lock (_lock)
        {
            _unsaved = null;
            _loaded = null;
        }
    }

    private KnownEndpoints LoadIfChanged()
    {
        var file = new FileInfo(directory.Endpoints);
        var stamp = (file.LastWriteTimeUtc, file.Exists ? file.Length : 0);

        // A read that failed also gives an empty list, and must be tried again.
        if (_loaded is null or { ApiServers.Count: 0, EtcdServers.Count: 0 } || stamp != _loadedStamp)
        {
            (_loaded, _loadedStamp) = (KnownEndpoints.Load(directory), stamp);
        }

        return _loaded;
    }
}
