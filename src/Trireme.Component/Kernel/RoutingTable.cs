namespace Trireme.Component.Kernel;

/// <summary>One of the kernel's routing tables, for a loop that must start no process. Not thread-safe.</summary>
public sealed class RoutingTable(int id) : IDisposable
{
    // From linux/netlink.h and rtnetlink.h.
    private const int NetlinkRoute = 0;
    private const ushort NewRoute = 24;
    private const ushort GetRoute = 26;
    private const ushort RequestDump = 0x301;
    private const ushort TableAttribute = 15;
    private const int RouteHeaderLength = 12;

    // A struct rtmsg for all families, and the table.
    private readonly byte[] _request =
    [
        .. new byte[RouteHeaderLength],
        .. NetlinkSubscription.Attribute(TableAttribute, BitConverter.GetBytes(id)),
    ];
    private NetlinkSubscription? _socket;

    /// <summary>False if it has a route, or if the kernel does not tell.</summary>
    public bool IsEmpty()
    {
        try
        {
            _socket ??= new NetlinkSubscription(NetlinkRoute, groups: 0, queueBytes: 64 << 10);
            var hasRoute = false;
            return _socket.TryEnableDumpFilters()
                && _socket.Request(GetRoute, RequestDump, _request, type => hasRoute |= type == NewRoute) == 0
                && !hasRoute;
        }
        catch (IOException)
        {
            return false;
        }
    }

    public void Dispose() => _socket?.Dispose();
}
