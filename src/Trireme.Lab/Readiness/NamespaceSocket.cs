using System.Net.Sockets;
using Trireme.Component.Kernel;

namespace Trireme.Lab.Readiness;

/// <summary>Opens a socket inside a network namespace of this host, so that a machine's view can be tested without starting a program there.</summary>
internal static class NamespaceSocket
{
    /// <summary>A socket that belongs to the namespace, usable from any thread.</summary>
    /// <exception cref="LabException">The namespace cannot be entered.</exception>
    public static Socket Open(string namespaceFile, AddressFamily family, SocketType type, ProtocolType protocol) => Open(namespaceFile, () => new Socket(family, type, protocol));

    /// <summary>The same of a socket that <paramref name="open"/> makes; it runs inside the namespace.</summary>
    /// <exception cref="LabException">The namespace cannot be entered, or the socket not be made.</exception>
    public static Socket Open(string namespaceFile, Func<Socket> open)
    {
        try
        {
            return ForeignNetwork.Run(namespaceFile, open);
        }
        catch (Exception e) when (e is IOException or SocketException or UnauthorizedAccessException)
        {
            throw new LabException(e.Message);
        }
    }
}
