using System.Net;
using System.Net.NetworkInformation;
using Trireme.Api.Validation;
using Trireme.Primitives;

namespace Trireme.Proxy.LoadBalancing;

/// <summary>A network interface on which neighbours ask for addresses.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Index">Its number.</param>
/// <param name="Hardware">Its Ethernet address.</param>
internal sealed record Link(string Name, int Index, PhysicalAddress Hardware)
{
    /// <summary>The machine's links with the networks that are on them, the smallest first.</summary>
    public static IReadOnlyList<(IPNetwork Network, Link Link)> All() =>
    [
        .. from device in NetworkDevice.All()
           where !device.IsLoopback && device.Hardware.GetAddressBytes().Length == 6
           from own in device.Addresses
           where AddressRules.IsGlobalUnicast(own.Address)
           orderby own.PrefixLength descending
           select (new IPNetwork(own.Address, own.PrefixLength), new Link(device.Name, device.Index, device.Hardware)),
    ];
}
