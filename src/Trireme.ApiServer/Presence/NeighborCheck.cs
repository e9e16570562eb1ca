namespace Trireme.ApiServer.Presence;

/// <summary>Probes one other server, without delaying the caller and with one probe at a time.</summary>
/// <param name="isReady">Probes a server. It must end by itself.</param>
internal sealed class NeighborCheck(Func<ServerAddress, CancellationToken, Task<bool>> isReady)
{
    private Task<bool>? _probe;

    /// <summary>The server that is probed; null when there is no other.</summary>
    public ServerAddress? Server { get; private set; }

    /// <summary>Rounds in a row in which <see cref="Server"/> was not ready or did not answer.</summary>
    public int Failures { get; private set; }

    /// <summary>Counts the result of the last round's probe and starts the next.</summary>
    public void Advance(ServerAddress? server, CancellationToken cancellationToken)
    {
        if (server != Server)
        {
            (Server, _probe) = (server, null);
        }

        Failures = _probe is null or { IsCompletedSuccessfully: true, Result: true } ? 0 : Failures + 1;
        if (server is not null && _probe is null or { IsCompleted: true })
        {
            _probe = isReady(server, cancellationToken);
        }
    }
}
