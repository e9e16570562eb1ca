using System.Buffers.Binary;
using System.Net.Sockets;
using System.Text;

namespace Trireme.Ceph;

/// <summary>Sends commands to a Ceph process on this machine, without a key or a monitor.</summary>
public static class AdminSocket
{
    /// <summary>Returns the command's output, or the text of its error.</summary>
    /// <exception cref="SocketException">The process is not running.</exception>
    /// <exception cref="IOException">It did not answer.</exception>
    public static async Task<string> RunAsync(
        string path,
        CephCommand command,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(timeout);
        using var shortPath = new SocketPath(path);
        using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            await socket.ConnectAsync(new UnixDomainSocketEndPoint(shortPath.Value), deadline.Token);
            await using var stream = new NetworkStream(socket);
            await stream.WriteAsync(Encoding.UTF8.GetBytes(command.ToJson() + '\0'), deadline.Token);
            var length = new byte[4];
            await stream.ReadExactlyAsync(length, deadline.Token);
            var output = new byte[BinaryPrimitives.ReadInt32BigEndian(length)];
            await stream.ReadExactlyAsync(output, deadline.Token);
            return Encoding.UTF8.GetString(output);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new IOException($"{path} did not answer '{command.Prefix}' in time");
        }
    }
}
