using System.Net;
using Trireme.Primitives;

namespace Trireme.Kubelet.NodeStatus;

/// <summary>The InternalIPs of the node: the one at which servers reach it, and in a cluster of two families one of the other.</summary>
/// <remarks>One that is to be found is looked for again and again: a router may give it after the kubelet has started, and another later.</remarks>
/// <param name="first">The first.</param>
/// <param name="second">See <see cref="KubeletOptions.SecondNodeIP"/>.</param>
/// <param name="present">What the machine has.</param>
internal sealed class NodeAddresses(string first, IPAddress? second, Func<IReadOnlyList<InterfaceAddress>> present)
{
    private IPAddress? _found;
    private volatile string[]? _last;

    /// <summary>As they were at the last look.</summary>
    public IReadOnlyList<string> Known => _last ?? Look();

    /// <summary>As they are now. One that is gone stays until there is another: pods' routes are no better without it.</summary>
    public IReadOnlyList<string> Look()
    {
        var isSought = second?.Equals(second.AddressFamily.Unspecified()) == true;
        _found = isSought ? InterfaceAddress.Beside(IPAddress.Parse(first), present(), _found) ?? _found : second;
        return _last = _found is { } other ? [first, other.ToString()] : [first];
    }
}
