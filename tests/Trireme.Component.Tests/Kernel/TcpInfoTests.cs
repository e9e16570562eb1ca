using System.Net;
using System.Net.Sockets;
using Trireme.Component.Kernel;
using Trireme.TestKit;

namespace Trireme.Component.Tests.Kernel;

public sealed class TcpInfoTests : IDisposable
{
    private readonly Socket _client = new(SocketType.Stream, ProtocolType.Tcp);
    private readonly Socket _server;

    public TcpInfoTests()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        _client.Connect(listener.LocalEndpoint);
        _server = listener.AcceptSocket();
    }

    [Fact]
    public void Data_that_the_peer_received_before_it_closed_is_acknowledged()
    {
        _client.Send([1]);
        _server.Receive(new byte[1]);
        _server.Close();
        Assert.Equal(0, _client.Receive(new byte[1]));

        Assert.Equal(new TcpInfo(IsClosed: false, HasUnacknowledgedData: false), TcpInfo.Of(_client));
    }

    [Fact]
    public async Task Data_sent_after_the_peer_closed_stays_unacknowledged_and_resets_the_connection()
    {
        _server.Close();
        Assert.Equal(0, _client.Receive(new byte[1]));
        _client.Send([1]);

        await Eventually.HoldsAsync(() => TcpInfo.Of(_client).IsClosed, "the reset arrives");
        Assert.True(TcpInfo.Of(_client).HasUnacknowledgedData);
    }

    [Fact]
    public void A_disposed_socket_is_closed()
    {
        _client.Dispose();

        Assert.True(TcpInfo.Of(_client).IsClosed);
    }

    [Fact]
    public void A_socket_without_the_option_reports_nothing()
    {
        using var socket = new Socket(SocketType.Dgram, ProtocolType.Udp);

        Assert.Equal(default, TcpInfo.Of(socket));
    }

    public void Dispose()
    {
        _client.Dispose();
        _server.Dispose();
    }
}
