using System.Buffers;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace Trireme.Ingress.Serving;

/// <summary>HTTP/1.1 and HTTP/2 on one port without TLS, as gRPC needs it.</summary>
/// <remarks>Kestrel tells them apart only by what a handshake has agreed on. So a connection that begins as HTTP/2 does is shown to it as one that has agreed on that.</remarks>
internal sealed class CleartextHttp2 : ITlsConnectionFeature, ITlsApplicationProtocolFeature
{
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(30);
    private static readonly CleartextHttp2 s_agreed = new();

    public ReadOnlyMemory<byte> ApplicationProtocol { get; } = "h2"u8.ToArray();

    public X509Certificate2? ClientCertificate
    {
        get => null;
        set => throw new NotSupportedException();
    }

    public static async Task TellApartAsync(ConnectionContext connection, ConnectionDelegate next, TimeProvider time)
    {
        var input = connection.Transport.Input;
        try
        {
            using var timeout = new CancellationTokenSource(s_patience, time);
            using var either = CancellationTokenSource.CreateLinkedTokenSource(
                timeout.Token, connection.Features.Get<IConnectionLifetimeNotificationFeature>()?.ConnectionClosedRequested ?? default);
            var first = (await input.ReadAtLeastAsync(4, either.Token)).Buffer;
            if (IsPreface(first))
            {
                connection.Features.Set<ITlsConnectionFeature>(s_agreed);
                connection.Features.Set<ITlsApplicationProtocolFeature>(s_agreed);
            }

            input.AdvanceTo(first.Start);
        }
        catch (Exception e) when (e is OperationCanceledException or IOException)
        {
            return; // it has said nothing
        }

        await next(connection);
    }

    public Task<X509Certificate2?> GetClientCertificateAsync(CancellationToken cancellationToken) => Task.FromResult<X509Certificate2?>(null);

    private static bool IsPreface(ReadOnlySequence<byte> first) => new SequenceReader<byte>(first).IsNext("PRI "u8);
}
