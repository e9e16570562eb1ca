using System.Net;
using System.Net.Sockets;
using Trireme.Ingress.Http1;

namespace Trireme.Ingress.Tests;

public sealed class ResendGuardTests
{
    [Theory]
    [InlineData(true, true, true)]
    [InlineData(true, false, false)]
    [InlineData(false, true, false)]
    public async Task The_end_of_the_stream_is_an_error_only_after_a_request_that_was_read(
        bool isRequest,
        bool isRead,
        bool isError
    )
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var client = new TcpClient();
        await client.ConnectAsync((IPEndPoint)listener.LocalEndpoint, Rig.Token);
        using var backend = await listener.AcceptSocketAsync(Rig.Token);
        await using var guard = new ResendGuard(client.GetStream(), client.Client);
        var data = new byte[1];
        if (isRequest)
        {
            ResendGuard.Enable();
        }

        if (isRead)
        {
            await guard.WriteAsync(data, Rig.Token);
            await backend.ReceiveAsync(data, Rig.Token);
            backend.Close();
        }
        else
        {
            backend.Close();
            await guard.WriteAsync(data, Rig.Token);
        }

        var error = await Record.ExceptionAsync(() => guard.ReadAsync(data, Rig.Token).AsTask());
        Assert.Equal(isError ? typeof(HttpIOException) : null, error?.GetType());
    }
}
