using System.Net;
using System.Net.Sockets;
using Trireme.Ingress.Serving;

namespace Trireme.Ingress.Tests;

public sealed class ConnectionHandoverTests
{
    [Fact]
    public async Task A_new_connection_is_held_back_and_not_refused()
    {
        var handover = new ConnectionHandover(TimeProvider.System);
        using var listener = handover.Listen(new IPEndPoint(IPAddress.Loopback, 0));
        listener.Listen();
        using var client = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);

        var emptying = handover.EmptyAsync();
        var connecting = client.ConnectAsync(listener.LocalEndPoint!, Rig.Token).AsTask();
        await emptying;
        Assert.False(connecting.IsCompleted);

        handover.Resume();
        await connecting;
        Assert.True(client.Connected);
    }
}
