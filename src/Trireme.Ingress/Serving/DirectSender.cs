using Trireme.Ingress.Backends;
using Trireme.Ingress.Http1;

namespace Trireme.Ingress.Serving;

/// <summary>Sends a formatted GET or HEAD request on a pooled connection.</summary>
internal sealed class DirectSender(byte[] request, bool isHead) : IRequestSender, IDisposable
{
    // After one stale connection, the backend is probably closing the other idle ones too.
    private bool _needsNewConnection;

    public BackendConnection? Connection { get; private set; }

    public ResponseBody? Body { get; private set; }

    public async ValueTask<int> SendAsync(Target target, CancellationToken cancellationToken)
    {
        while (true)
        {
            var (wasIdle, isUnread, hasAnswered) = (false, true, false);
            try
            {
                cancellationToken.ThrowIfCancellationRequested();
                var connection = Connection = _needsNewConnection
                    ? await target.Pool.OpenAsync(cancellationToken)
                    : await target.Pool.TakeAsync(cancellationToken);
                wasIdle = connection.ReturnedAt is not null;

                // Reading first finds a closed connection or surplus bytes without an extra system call.
                var receiving = connection.ReceiveAsync(cancellationToken);
                if (wasIdle && receiving.IsCompleted)
                {
                    await ((Task)receiving.AsTask()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                    continue;
                }

                await connection.Stream.WriteAsync(request, cancellationToken);
                isUnread = false;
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

                isUnread = !hasAnswered && ConnectionEnd.PrecededRequest(connection.Stream.Socket);
                throw new HttpIOException(HttpRequestError.ResponseEnded, "The backend closed the connection");
            }
            catch (IOException) when (wasIdle && isUnread)
            {
                _needsNewConnection = true;
            }
            catch (IOException e) when (wasIdle && !hasAnswered && ConnectionEnd.IsReset(e))
            {
                _needsNewConnection = true;
                throw new HttpRequestException(e.Message, new StaleConnectionException(e));
            }
            catch (IOException e)
            {
                throw new HttpRequestException(e.Message, isUnread ? new NotConnectedException(e.Message) : e);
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
