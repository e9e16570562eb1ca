using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;

namespace Trireme.Cluster.Sides;

/// <summary>The witness's answer to a node.</summary>
internal enum SplitVerdict : byte
{
    None,
    Won,
    Lost,
}

/// <summary>What a node tells the witness.</summary>
internal enum SplitReport : byte
{
    ReachesOtherSide,
    CutOff,

    /// <summary>Nothing: it only checks that the witness answers.</summary>
    Check,

    /// <summary>The other side answers, but not on Ceph's ports.</summary>
    StorageBlocked,

    /// <summary>Ports that are open on this side are closed on the other: by a firewall, or because daemons stopped.</summary>
    Refused,
}

/// <summary>A node's report to the witness, and its answer. It needs neither the API nor a quorum.</summary>
/// <remarks>
/// Each end sends a nonce, and then one byte with an HMAC over both nonces. A worker cannot verify a witness's
/// certificate, and a TLS handshake would double the round trips to a distant one.
/// </remarks>
internal static class SideExchange
{
    private const int NonceBytes = 16;
    private const byte FromNode = 1;
    private const byte FromWitness = 2;
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(2);

    /// <returns>Null if the witness gives no valid answer.</returns>
    public static async Task<SplitVerdict?> AskAsync(
        IPAddress own,
        IPEndPoint witness,
        byte[] key,
        SplitReport report,
        TimeProvider time
    )
    {
        using var deadline = new CancellationTokenSource(s_timeout, time);
        try
        {
            using var socket = new Socket(witness.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            socket.NoDelay = true;
            socket.Bind(new IPEndPoint(own, 0));
            await socket.ConnectAsync(witness, deadline.Token);
            await using var stream = new NetworkStream(socket);
            var (ours, theirs) = await SwapNoncesAsync(stream, deadline.Token);
            byte[] nonces = [.. ours, .. theirs];
            await stream.WriteAsync(Sign(key, nonces, FromNode, (byte)report), deadline.Token);
            return (SplitVerdict?)await ReadSignedAsync(stream, key, nonces, FromWitness, deadline.Token);
        }
        catch (Exception error) when (IsBroken(error))
        {
            return null;
        }
    }

    /// <summary>Serves one connection, and closes it.</summary>
    /// <param name="client">The connection.</param>
    /// <param name="key">The plan's.</param>
    /// <param name="answer">Gets the sender's address, and its report.</param>
    /// <param name="time">The clock.</param>
    public static async Task AnswerAsync(
        Socket client,
        byte[] key,
        Func<IPAddress, SplitReport, SplitVerdict> answer,
        TimeProvider time
    )
    {
        using var deadline = new CancellationTokenSource(s_timeout, time);
        using var socket = client;
        try
        {
            socket.NoDelay = true;
            await using var stream = new NetworkStream(socket);
            var (ours, theirs) = await SwapNoncesAsync(stream, deadline.Token);
            byte[] nonces = [.. theirs, .. ours];
            if (await ReadSignedAsync(stream, key, nonces, FromNode, deadline.Token) is { } report)
            {
                var verdict = answer(((IPEndPoint)socket.RemoteEndPoint!).Address, (SplitReport)report);
                await stream.WriteAsync(Sign(key, nonces, FromWitness, (byte)verdict), deadline.Token);
            }
        }
        catch (Exception error) when (IsBroken(error))
        {
            // The node asks again in its next round.
        }
    }

    private static bool IsBroken(Exception error) =>
        error is SocketException or IOException or OperationCanceledException;

    private static async Task<(byte[] Ours, byte[] Theirs)> SwapNoncesAsync(
        NetworkStream stream,
        CancellationToken cancellationToken
    )
    {
        var (ours, theirs) = (RandomNumberGenerator.GetBytes(NonceBytes), new byte[NonceBytes]);
        await stream.WriteAsync(ours, cancellationToken);
        await stream.ReadExactlyAsync(theirs, cancellationToken);
        return (ours, theirs);
    }

    private static byte[] Sign(byte[] key, byte[] nonces, byte sender, byte value)
    {
        byte[] content = [.. nonces, sender, value];
        return [value, .. HMACSHA256.HashData(key, content)];
    }

    private static async Task<byte?> ReadSignedAsync(
        NetworkStream stream,
        byte[] key,
        byte[] nonces,
        byte sender,
        CancellationToken cancellationToken
    )
    {
        var message = new byte[1 + HMACSHA256.HashSizeInBytes];
        await stream.ReadExactlyAsync(message, cancellationToken);
        return CryptographicOperations.FixedTimeEquals(message, Sign(key, nonces, sender, message[0]))
            ? message[0]
            : null;
    }
}
