using System.Buffers;
using System.Net;
using System.Net.Security;
using System.Security.Authentication;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Trireme.Ingress.Access;
using Trireme.Ingress.Routing;
using Trireme.Ingress.Scheduling;

namespace Trireme.Ingress.Serving;

/// <summary>
/// What happens on a connection before HTTP: the PROXY protocol, routing by server name and the handshake.
/// </summary>
internal sealed class ConnectionSetup(TimeProvider time)
{
    private const int MaxPreambleBytes = 32 << 10;
    private const int MaxReads = 512;

    private delegate OperationStatus Parser<T>(ReadOnlySpan<byte> data, out int length, out T? value);

    public static TimeSpan HandshakeTimeout { get; } = TimeSpan.FromSeconds(10);

    public Task AcceptAsync(ConnectionContext connection, Door door, ConnectionDelegate next)
    {
        var transport = new FairTransport(connection.Transport) { IsHandshaking = door.IsTls };
        connection.Transport = transport;
        connection.Features.Set(transport);
        var isProxied = door.Trust.TcpProxies.Cover((connection.RemoteEndPoint as IPEndPoint)?.Address);
        return isProxied || door.HasTlsRules ? InspectAsync(connection, door, isProxied, next) : next(connection);
    }

    /// <exception cref="AuthenticationException">The name is not served in this way.</exception>
    public SslServerAuthenticationOptions Greet(TlsHandshakeCallbackContext hello, Door door)
    {
        var name = hello.ClientHelloInfo.ServerName ?? "";
        var tls = door.CertificateFor(name)
            ?? throw new AuthenticationException("There is no certificate for this name");
        if (hello.SslStream is null)
        {
            return door.OffersHttp3(name)
                ? Http3.Greet(hello, tls)
                : throw new AuthenticationException("This name is served over TCP only");
        }

        switch (door.TlsRuleFor(name))
        {
            case null:
                return tls;
            case { Tunnel: TunnelMode.Terminate } rule:
                hello.Connection.Features.Set(rule);
                return new()
                {
                    ServerCertificateContext = tls.ServerCertificateContext,
                    EnabledSslProtocols = tls.EnabledSslProtocols,
                    ApplicationProtocols = [],
                };
            case { Tunnel: TunnelMode.Passthrough }:
                throw new AuthenticationException("The backend terminates TLS for this name");
            default:
                var client = new ClientCertificate(time);
                hello.Connection.Features.Set(client);
                return client.Request(tls);
        }
    }

    public Task AfterHandshakeAsync(ConnectionContext connection, Door door, ConnectionDelegate next)
    {
        connection.Features.Get<FairTransport>()!.IsHandshaking = false;
        return connection.Features.Get<Rule>() is { } rule
            ? Tunnel.RunAsync(connection, door, rule, time)
            : next(connection);
    }

    private static async Task<T?> ReadAsync<T>(
        ConnectionContext connection,
        Parser<T> parse,
        CancellationToken cancellationToken
    )
    {
        var input = connection.Transport.Input;
        for (var reads = 1; ; reads++)
        {
            var read = await input.ReadAsync(cancellationToken);
            var buffer = read.Buffer;
            var status = parse(
                buffer.IsSingleSegment ? buffer.FirstSpan : buffer.ToArray(),
                out var length,
                out var value
            );
            if (status == OperationStatus.Done)
            {
                input.AdvanceTo(buffer.GetPosition(length));
                return value;
            }

            var isTooLong = buffer.Length > MaxPreambleBytes || reads == MaxReads;
            input.AdvanceTo(buffer.Start, buffer.End);
            if (status == OperationStatus.InvalidData || read.IsCompleted || isTooLong)
            {
                throw new IOException("The connection does not start as expected");
            }
        }
    }

    private async Task InspectAsync(ConnectionContext connection, Door door, bool isProxied, ConnectionDelegate next)
    {
        Rule? rule = null;
        try
        {
            using var timeout = new CancellationTokenSource(HandshakeTimeout, time);
            if (isProxied && await ReadAsync<IPEndPoint>(connection, ProxyProtocol.Parse, timeout.Token) is { } client)
            {
                connection.RemoteEndPoint = client;
            }

            if (door.HasTlsRules)
            {
                rule = door.TlsRuleFor(await ReadAsync<string>(connection, ClientHello.Parse, timeout.Token));
            }
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            return;
        }

        await (
            rule?.Tunnel == TunnelMode.Passthrough ? Tunnel.RunAsync(connection, door, rule, time) : next(connection)
        );
    }
}
