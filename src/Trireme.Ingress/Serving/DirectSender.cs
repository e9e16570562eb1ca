using Trireme.Ingress.Backends;
using Trireme.Ingress.Http1;

namespace Trireme.Ingress.Serving;

/// <summary>Sends a formatted GET or HEAD request on a pooled connection.</summary>
internal sealed class DirectSender(byte[] request, bool isHead) : IRequestSender, IDisposable
{
    // As in .NET's client. A backend may close an idle connection while a request is on its way, which is no failure.
    private const int MaxResends = 3;

    public BackendConnection? Connection { get; private set; }

    public ResponseBody? Body { get; private set; }

    public async ValueTask<int> SendAsync(Target target, CancellationToken cancellationToken)
    {
        var resends = 0;
        while (true)
        {
            var (mayResend, hasAnswered) = (false, false);
            try
            {
                cancellationToken.ThrowIfCancellationRequested();
                var connection = Connection = await target.Pool.TakeAsync(cancellationToken);
                var wasIdle = connection.ReturnedAt is not null;

                // Reading first finds a closed connection or surplus bytes without an extra system call.
                var receiving = connection.ReceiveAsync(cancellationToken);
                if (wasIdle && receiving.IsCompleted)
                {
                    await ((Task)receiving.AsTask()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                    continue;
                }

                mayResend = wasIdle;
                await connection.Stream.WriteAsync(request, cancellationToken);
                for (var count = await receiving; count > 0; count = await connection.ReceiveAsync(cancellationToken))
                {
                    hasAnswered = true;
                    connection.Input.Commit(count);
                    if (connection.Head.TryRead(connection.Input))
                    {
                        Body = new ResponseBody(Framing.Of(connection.Head, isHead));
                        return connection.Head.Status;
                    }
                }

                mayResend = true;
                throw new HttpIOException(HttpRequestError.ResponseEnded, "The backend closed the connection");
            }
            catch (IOException e)
            {
                if (hasAnswered || !mayResend || ++resends > MaxResends)
                {
                    throw new HttpRequestException(e.Message, e);
                }
            }
            finally
            {
                if (Body is null)
                {
                    Dispose();
                }
            }
        }
    }

    public void Discard()
    {
        try
        {
            // A short error page has arrived already, so its connection can be kept.
            Body!.Decode(Connection!.Input);
        }
        catch (HttpIOException)
        {
            // The body stays incomplete, which closes the connection.
        }

        Dispose();
    }

    public void Dispose()
    {
        Connection?.Release(Body);
        (Connection, Body) = (null, null);
    }
}
