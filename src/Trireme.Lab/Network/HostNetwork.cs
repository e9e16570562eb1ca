using System.Net;
using Trireme.Primitives;

namespace Trireme.Lab.Network;

/// <summary>What of the host's network stands in the way of a new lab.</summary>
internal interface IHostNetwork
{
    /// <summary>Whether the host has an address in the ranges that such a lab would have, or its interface.</summary>
    bool IsTaken(LabAddresses addresses);

    /// <summary>Why no lab of this name can be built; null when one can.</summary>
    string? WhyNot(string lab);
}

/// <summary>This host.</summary>
/// <remarks>An address counts, not the range around it: a host in 10.0.0.0/8 can have labs as long as it is not itself where a lab would be.</remarks>
internal sealed class HostNetwork : IHostNetwork
{
    public bool IsTaken(LabAddresses addresses) =>
        Directory.Exists($"/sys/class/net/{addresses.HostInterface}")
        || new[] { addresses, addresses with { IsIPv6 = true } }.Any(a => Holder(a.MachineRange) is not null || Holder(a.PodRange) is not null);

    public string? WhyNot(string lab)
    {
        // Found by name, as everything of a lab: it may be one of another TRIREME_LABS, whose machines would be taken for this one's.
        if (File.Exists(LabNetwork.FileOf($"trireme-{lab}-switch")))
        {
            return $"this host already has the network of an unknown lab \"{lab}\": choose another --name, or remove it with 'trireme down --name {lab}'";
        }

        var services = new LabAddresses(1).ServiceRange;
        return Holder(services) is { } name
            ? $"network interface {name} of this host has an address in {services}, the service CIDR of labs: bring it down before you create a lab"
            : null;
    }

    /// <summary>The network interface that has an address in a range; null when none has.</summary>
    private static string? Holder(string range) => NetworkDevice.AllAddresses().Find(a => IPNetwork.Parse(range).Contains(a.Address))?.Device;
}
