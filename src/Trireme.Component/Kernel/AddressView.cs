using Trireme.Primitives;

namespace Trireme.Component.Kernel;

/// <summary>The machine's addresses, for a loop that asks often. It lists them again only after a change.</summary>
/// <remarks>A listing reads every interface, and a node has one for each pod. Thread-safe.</remarks>
/// <param name="list">Asks the kernel.</param>
public sealed class AddressView(Func<IReadOnlyList<InterfaceAddress>> list) : IDisposable
{
    // From linux/netlink.h and rtnetlink.h. A link's change covers a new name.
    private const int NetlinkRoute = 0;
    private const uint LinkAndAddressGroups = 0x1 | 0x10 | 0x100;

    private readonly Lock _lock = new();
    private readonly NetlinkSubscription? _changes = Subscribe();
    private IReadOnlyList<InterfaceAddress> _addresses = [];

    /// <summary>The same instance while nothing changes.</summary>
    public IReadOnlyList<InterfaceAddress> All()
    {
        lock (_lock)
        {
            var messages = 0;
            var isCurrent = _changes?.Drain((_, _) => messages++) == true && messages == 0;
            if (!isCurrent || _addresses.Count == 0)
            {
                // A listing that fails is tried again.
                _addresses = [];
                _addresses = list();
            }

            return _addresses;
        }
    }

    public void Dispose() => _changes?.Dispose();

    private static NetlinkSubscription? Subscribe()
    {
        try
        {
            return new NetlinkSubscription(NetlinkRoute, LinkAndAddressGroups, queueBytes: 16 << 10);
        }
        catch (IOException)
        {
            return null;
        }
    }
}
