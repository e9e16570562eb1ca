using System.Net;
using Trireme.Api.Models.Meta.V1;

namespace Trireme.Api.Routes;

/// <summary>The peers that may state a client's address, from annotations of IngressClasses or of a Gateway.</summary>
/// <remarks>The lists are separate because a TCP load balancer passes on whatever headers a client sends.</remarks>
public sealed class ProxyTrust
{
    /// <summary>Annotation with the peers whose <c>X-Forwarded-For</c> and <c>X-Forwarded-Proto</c> are used.</summary>
    public const string TrustedProxies = "trireme.dev/trusted-proxies";

    /// <summary>Annotation with the peers whose connections must start with a PROXY protocol header.</summary>
    public const string ProxyProtocol = "trireme.dev/proxy-protocol-from";

    public ProxyTrust(params IReadOnlyList<ObjectMeta> owners)
    {
        HttpProxies = Read(owners, TrustedProxies);
        TcpProxies = Read(owners, ProxyProtocol);
    }

    public IPNetwork[] HttpProxies { get; }

    public IPNetwork[] TcpProxies { get; }

    /// <summary>Set if a list is invalid. A peer may then be a proxy, so no client's address is known.</summary>
    public string? Problem { get; private set; }

    private IPNetwork[] Read(IReadOnlyList<ObjectMeta> owners, string key)
    {
        var ranges = AnnotationValues.Ranges(
            string.Join(',', owners.Select(o => o.Annotations?.GetValueOrDefault(key)))
        );
        if (ranges is null)
        {
            Problem = $"{key} must be {AnnotationValues.RangesForm}. Until it is, source ranges refuse all clients";
        }

        return ranges ?? [];
    }
}
