using System.Net.Sockets;

namespace Trireme.Ingress.Http1;

/// <summary>A cleartext HTTP/1.1 connection, owned by its pool or by one request.</summary>
internal sealed class BackendConnection(NetworkStream stream, ConnectionPool pool) : IDisposable
{
    public NetworkStream Stream => stream;

    public ReadBuffer Input { get; } = new();

    public ResponseHead Head { get; } = new();

    /// <summary>When it was last returned to the pool; null for a new connection.</summary>
    public long? ReturnedAt { get; set; }

    /// <summary>The caller commits the bytes to <see cref="Input"/>.</summary>
    public ValueTask<int> ReceiveAsync(CancellationToken cancellationToken) =>
        stream.ReadAsync(Input.MakeRoom(), cancellationToken);

    /// <summary>Returns it to the pool if the next byte can only belong to the next response, and closes it otherwise.</summary>
    public void Release(ResponseBody? body)
    {
        if (body is { IsComplete: true, Framing.AllowsReuse: true } && Input.Length == 0)
        {
            Input.Clear();
            pool.Return(this);
        }
        else
        {
            Dispose();
        }
    }

    public void Dispose()
    {
        stream.Dispose();
        Input.Clear();
    }
}
