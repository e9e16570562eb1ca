using System.Buffers.Binary;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using Trireme.Cluster.Pki;
using Trireme.Primitives;

namespace Trireme.Cluster.Upgrades;

/// <summary>Fetches a program from whichever server has it; the other side of <see cref="ProgramServer"/>.</summary>
internal sealed class ProgramFetch(ProgramShelf shelf, PkiDirectory pki, string certificate, TimeProvider time)
{
    private static readonly TimeSpan s_connectPatience = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_patience = TimeSpan.FromMinutes(2);

    /// <summary>Learns the size before the download, and throws an <see cref="IOException"/> if it does not fit.</summary>
    public Action<long> RequireSpace { get; init; } = _ => { };

    /// <summary>Asks one server after another.</summary>
    /// <returns>Why no server gave it; null when it is here.</returns>
    /// <exception cref="IOException">This machine's disk is full or broken.</exception>
    public async Task<string?> RunAsync(ProgramHash program, IEnumerable<IPEndPoint> servers, CancellationToken cancellationToken)
    {
        var reason = "no server is known";
        foreach (var server in servers)
        {
            if (shelf.Has(program))
            {
                return null;
            }

            using var timeout = new CancellationTokenSource(s_patience, time);
            using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
            try
            {
                await using var stream = await ConnectAsync(server, either.Token);
                await stream.WriteAsync(Encoding.ASCII.GetBytes(program.Digits), either.Token);
                var length = new byte[sizeof(long)];
                await stream.ReadExactlyAsync(length, either.Token);
                if (BinaryPrimitives.ReadInt64BigEndian(length) == 0)
                {
                    reason = $"{server.Address} does not have it";
                    continue;
                }

                RequireSpace(BinaryPrimitives.ReadInt64BigEndian(length));
                await shelf.AddAsync(program, stream, either.Token);
            }
            catch (Exception e) when (e is SocketException or IOException { InnerException: SocketException } or EndOfStreamException or AuthenticationException or PhaseException
                || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
            {
                reason = $"{server.Address}: {e.Message}";
            }
        }

        return shelf.Has(program) ? null : reason;
    }

    internal async Task<SslStream> ConnectAsync(IPEndPoint server, CancellationToken cancellationToken)
    {
        var socket = new Socket(server.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            using (var timeout = new CancellationTokenSource(s_connectPatience, time))
            using (var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken))
            {
                await socket.ConnectAsync(server, either.Token);
            }

            var own = PemKeyPair.TryLoad(pki.PathOf(certificate)) ?? throw new ConfigurationException($"{pki.PathOf(certificate)}.crt is missing");
            var stream = new SslStream(new NetworkStream(socket, ownsSocket: true));
            await stream.AuthenticateAsClientAsync(
                new SslClientAuthenticationOptions
                {
                    TargetHost = server.Address.ToString(),
                    ClientCertificateContext = SslStreamCertificateContext.Create(own.ToCertificate(), null, offline: true),
                    CertificateChainPolicy = ProgramServer.Trusting(pki, "ca.crt"),
                },
                cancellationToken);
            return stream;
        }
        catch (AuthenticationException e) when (e.InnerException is not null)
        {
            // The outer message only says to see the inner one, and callers show no more than that.
            socket.Dispose();
            throw new AuthenticationException(e.GetBaseException().Message, e);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
