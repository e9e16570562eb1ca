using System.Buffers.Binary;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using Microsoft.Extensions.Logging;
using Trireme.Cluster.Pki;
using Trireme.Primitives;

namespace Trireme.Cluster.Upgrades;

/// <summary>Gives the programs of a server's shelf to the cluster's other machines.</summary>
/// <remarks>
/// TLS with certificates of the cluster's authority on both sides; a witness has one of the store's.
/// Then the client sends the 64 digits of one program, and gets its length in eight bytes, the highest first, and the program; or
/// the length 0 if it is not here.
/// </remarks>
internal sealed class ProgramServer(ProgramShelf shelf, PkiDirectory pki, IPEndPoint address, TimeProvider time, ILogger logger)
{
    // More at once would take longer for all; who is turned away asks again.
    private const int MaxConnections = 8;
    private static readonly TimeSpan s_patience = TimeSpan.FromMinutes(2);

    private readonly TaskCompletionSource<IPEndPoint> _bound = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Opens content that is not on the shelf; returns null for an unknown key.</summary>
    public Func<ProgramHash, Stream?> OpenOther { get; init; } = _ => null;

    /// <summary>Where it listens, once it does.</summary>
    internal Task<IPEndPoint> Bound => _bound.Task;

    /// <summary>Serves until cancelled.</summary>
    /// <exception cref="SocketException">The address is in use.</exception>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var listener = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        listener.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.ReuseAddress, true);
        await BindAsync(listener, cancellationToken);
        listener.Listen(MaxConnections);
        _bound.TrySetResult((IPEndPoint)listener.LocalEndPoint!);
        var connections = new List<Task>();
        try
        {
            while (true)
            {
                var socket = await listener.AcceptAsync(cancellationToken);
                connections.RemoveAll(c => c.IsCompleted);
                if (connections.Count >= MaxConnections)
                {
                    socket.Dispose();
                    continue;
                }

                connections.Add(ServeAsync(socket, cancellationToken));
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
        }
        finally
        {
            await Task.WhenAll(connections);
        }
    }

    private async Task BindAsync(Socket listener, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                listener.Bind(address);
                return;
            }
            catch (SocketException e) when (e.SocketErrorCode == SocketError.AddressNotAvailable)
            {
                // The address can appear late during boot. The address watch reports it if it stays away.
                await Task.Delay(TimeSpan.FromSeconds(1), time, cancellationToken);
            }
        }
    }

    private async Task ServeAsync(Socket socket, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(s_patience, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            await using var stream = new SslStream(new NetworkStream(socket, ownsSocket: true));
            using var certificate = PemKeyPair.TryLoad(pki.PathOf(ServerCertificates.ApiServer))!.ToCertificate();
            await stream.AuthenticateAsServerAsync(
                new SslServerAuthenticationOptions
                {
                    ServerCertificateContext = SslStreamCertificateContext.Create(certificate, null, offline: true),
                    ClientCertificateRequired = true,
                    CertificateChainPolicy = Trusting(pki, "ca.crt", "etcd/ca.crt"),
                },
                either.Token);
            var asked = new byte[64];
            await stream.ReadExactlyAsync(asked, either.Token);
            await using var file = ProgramHash.TryParse(Encoding.ASCII.GetString(asked), out var key) ? Open(key) : null;
            if (file is null)
            {
                await stream.WriteAsync(new byte[sizeof(long)], either.Token);
                return;
            }

            var length = new byte[sizeof(long)];
            BinaryPrimitives.WriteInt64BigEndian(length, file.Length);
            await stream.WriteAsync(length, either.Token);
            await file.CopyToAsync(stream, either.Token);
        }
        catch (Exception e) when (e is OperationCanceledException or System.Security.Authentication.AuthenticationException || ExpectedFailure.Is(e))
        {
            logger.LogDebug("Failed to send a binary to another machine: {Reason}", e.Message);
        }
    }

    private Stream? Open(ProgramHash key) => shelf.Has(key) ? File.OpenRead(shelf.PathOf(key)) : OpenOther(key);

    /// <summary>Trusts those of these authorities that the machine has, and nobody else.</summary>
    internal static System.Security.Cryptography.X509Certificates.X509ChainPolicy Trusting(PkiDirectory pki, params string[] files) =>
        OfflineChain.Trusting(PemCertificates.Read("The cluster CA file", string.Join('\n', files.Select(pki.PathOf).Where(File.Exists).Select(File.ReadAllText))));
}
