using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Trireme.Primitives;

namespace Trireme.Cluster.Balancing;

/// <summary>
/// The balancer's sockets, left to the program that takes this one's place in the same process (execve(2)): clients keep their connections, and those that connect
/// meanwhile wait in the listeners' queues.
/// </summary>
/// <param name="Listeners">Listening sockets by their address.</param>
/// <param name="Connections">Clients, each with the connection to its server. Every byte that was read from one is in the other.</param>
internal sealed record HandedSockets(IReadOnlyDictionary<IPEndPoint, Socket> Listeners, IReadOnlyList<(IPEndPoint Server, Socket Client, Socket Connection)> Connections)
{
    private const int SetDescriptorFlags = 2; // F_SETFD
    private const int CloseOnExec = 1; // FD_CLOEXEC

    /// <summary>What a process has that took no other's place.</summary>
    public static HandedSockets None { get; } = new(new Dictionary<IPEndPoint, Socket>(), []);

    /// <summary>Takes what the former program of this process has left, once.</summary>
    /// <remarks>To be called before anything else is started: until then children inherit the sockets, and would hold connections open.</remarks>
    /// <param name="directory">The machine's.</param>
    /// <param name="process">Names this process apart from all others since boot.</param>
    /// <returns><see cref="None"/> when there is nothing, or it was left by another process.</returns>
    public static HandedSockets Take(MachineDirectory directory, string process)
    {
        var path = PathIn(directory);
        if (!File.Exists(path))
        {
            return None;
        }

        var lines = File.ReadAllLines(path);
        File.Delete(path);
        if (lines is not [var owner, ..] || owner != process)
        {
            return None;
        }

        var listeners = new Dictionary<IPEndPoint, Socket>();
        var connections = new List<(IPEndPoint, Socket, Socket)>();
        foreach (var words in lines.Skip(1).Select(line => line.Split(' ')))
        {
            var address = IPEndPoint.Parse(words[0]);
            if (words is [_, var listener])
            {
                listeners[address] = Open(listener);
            }
            else
            {
                connections.Add((address, Open(words[1]), Open(words[2])));
            }
        }

        return new HandedSockets(listeners, connections);
    }

    /// <summary>Leaves the sockets to the program that this process executes next. They must not be used, nor disposed, after it.</summary>
    /// <inheritdoc cref="Take" path="/param"/>
    /// <exception cref="IOException">There is no room to say which they are; nothing is left.</exception>
    public void Leave(MachineDirectory directory, string process)
    {
        // The copies, unlike their originals, stay open when another program is executed.
        var listeners = Listeners.Select(l => $"{l.Key} {Copy(l.Value)}");
        var connections = Connections.Where(c => !c.Client.SafeHandle.IsClosed && !c.Connection.SafeHandle.IsClosed).Select(c => $"{c.Server} {Copy(c.Client)} {Copy(c.Connection)}");
        PrivateFile.Write(PathIn(directory), string.Join('\n', [process, .. listeners, .. connections]));
    }

    private static string PathIn(MachineDirectory directory) => Path.Combine(directory.Run, "sockets");

    private static int Copy(Socket socket) => Libc.Duplicate(socket.SafeHandle) is >= 0 and var copy ? copy : throw new IOException(Marshal.GetPInvokeErrorMessage(Marshal.GetLastPInvokeError()));

    private static Socket Open(string descriptor)
    {
        var number = int.Parse(descriptor, CultureInfo.InvariantCulture);
        _ = Libc.Fcntl(number, SetDescriptorFlags, CloseOnExec);
        return new Socket(new SafeSocketHandle(number, ownsHandle: true));
    }
}
