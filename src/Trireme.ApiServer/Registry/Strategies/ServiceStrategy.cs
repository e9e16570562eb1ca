using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Numerics;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Validation;
using Trireme.ApiServer.Bootstrap;
using Trireme.ApiServer.Requests;
using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.ApiServer.Registry.Strategies;

/// <summary>
/// Services: cluster IPs and node ports. Each is a claim, a key of its own that the Service's transaction creates, so two servers can
/// never give one address twice and nothing has to be repaired after a crash.
/// </summary>
internal sealed class ServiceStrategy(ResourceRegistryOptions options, IResourceReader reader) : ResourceStrategy
{
    private readonly ServiceAddresses _addresses = new(
        ServiceRange.Parse(options.ServiceClusterIpRange),
        () => ServiceRange.Additional(reader).Where(cidr => cidr.IsAllocatable()).SelectMany(cidr => cidr.Ranges()),
        address => ServiceRange.IsReserved(reader, address));

    /// <inheritdoc/>
    public override bool Allocates => true;

    /// <summary>What only the old type needed goes with it, unless the client has set it anew: that is refused.</summary>
    public override void PrepareForUpdate(WriteRequest request, ApiDocument obj, ApiDocument old)
    {
        base.PrepareForUpdate(request, obj, old);
        var spec = obj.Spec ?? [];
        var (isBalanced, isLocal) = (spec.GetString("type") == "LoadBalancer", spec.GetString("externalTrafficPolicy") == "Local");
        var isReached = isBalanced || spec.GetString("type") == "NodePort" || (spec.GetString("type") == "ClusterIP" && spec["externalIPs"] is not null);
        foreach (var (field, isNeeded) in (ReadOnlySpan<(string, bool)>)[
            ("allocateLoadBalancerNodePorts", isBalanced), ("loadBalancerClass", isBalanced), ("externalTrafficPolicy", isReached), ("healthCheckNodePort", isBalanced && isLocal)])
        {
            if (!isNeeded && ApiNode.DeepEquals(spec[field], old.Spec?[field]))
            {
                spec.Remove(field);
            }
        }

        if (!isBalanced)
        {
            obj.Status?.GetObject("loadBalancer")?.Clear();
        }
    }

    /// <inheritdoc/>
    public override IReadOnlyList<Claim> Claims(ApiDocument obj)
    {
        var claims = new List<Claim>();
        if (obj.Spec is not { } spec)
        {
            return claims;
        }

        claims.AddRange(ServiceAddresses.Claims(spec));
        var index = 0;
        foreach (var port in spec.GetArray("ports")?.Objects ?? [])
        {
            AddPort(claims, port.GetInt64("nodePort") ?? 0, FieldPath.Of("spec", "ports").Index(index++).Child("nodePort"));
        }

        AddPort(claims, spec.GetInt64("healthCheckNodePort") ?? 0, FieldPath.Of("spec", "healthCheckNodePort"));
        return claims;
    }

    /// <inheritdoc/>
    public override bool Allocate(WriteRequest request, ApiDocument obj, ApiDocument? old)
    {
        if (obj.Spec is not { } spec || request.Info.Subresource.Length > 0)
        {
            return false;
        }

        var seed = Hash($"{request.Namespace}/{obj.Metadata.Name}");
        return AllocateIP(spec, old?.Spec, seed, request.Taken) | AllocatePorts(spec, old?.Spec, seed, request.Taken);
    }

    /// <inheritdoc/>
    public override void Validate(WriteRequest request, ApiDocument obj, ApiDocument? old, List<FieldError> errors)
    {
        if (errors.Count > 0)
        {
            return;
        }

        errors.AddRange(_addresses.Objections(obj.Spec ?? [], old?.Spec));
        var index = 0;
        foreach (var port in obj.Spec?.GetArray("ports")?.Objects ?? [])
        {
            if (port.GetInt64("nodePort") is > 0 and var nodePort && (nodePort < options.NodePortMin || nodePort > options.NodePortMax))
            {
                errors.Add(FieldError.Invalid(
                    FieldPath.Of("spec", "ports").Index(index).Child("nodePort"),
                    nodePort,
                    $"provided port is not in the valid range. The range of valid ports is {options.NodePortMin}-{options.NodePortMax}"));
            }

            index++;
        }
    }

    private bool AllocateIP(ApiObject spec, ApiObject? old, uint seed, TakenClaims taken)
    {
        if (spec.GetString("type") == "ExternalName")
        {
            foreach (var field in (string[])["clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy", "internalTrafficPolicy"])
            {
                spec.Remove(field);
            }

            return false;
        }

        return _addresses.Complete(spec, old, ranges => PickAddress([.. ranges], seed, taken));
    }

    private bool AllocatePorts(ApiObject spec, ApiObject? old, uint seed, TakenClaims taken)
    {
        var type = spec.GetString("type");
        var wanted = type == "NodePort" || (type == "LoadBalancer" && spec.GetBoolean("allocateLoadBalancerNodePorts") != false);
        var chosen = false;
        var had = new Dictionary<(string Name, string Protocol), long>();
        var used = new HashSet<long> { spec.GetInt64("healthCheckNodePort") ?? old?.GetInt64("healthCheckNodePort") ?? 0 };
        foreach (var port in spec.GetArray("ports")?.Objects ?? [])
        {
            used.Add(port.GetInt64("nodePort") ?? 0);
        }

        foreach (var port in old?.GetArray("ports")?.Objects ?? [])
        {
            had[(port.GetString("name") ?? "", port.GetString("protocol") ?? "TCP")] = port.GetInt64("nodePort") ?? 0;
            used.Add(port.GetInt64("nodePort") ?? 0);
        }

        // One number may serve TCP and UDP of the same port.
        var byPort = new Dictionary<long, long>();
        foreach (var port in spec.GetArray("ports")?.Objects ?? [])
        {
            var before = had.GetValueOrDefault((port.GetString("name") ?? "", port.GetString("protocol") ?? "TCP"));
            var current = port.GetInt64("nodePort") ?? 0;
            if (!wanted)
            {
                // What a type that needed it left behind goes with the type; what the client sets by itself is refused by validation. A load balancer may have
                // ports that were asked for one by one.
                if (type != "LoadBalancer" && current == before)
                {
                    port.Remove("nodePort");
                }
            }
            else if (current == 0)
            {
                if (before == 0)
                {
                    chosen = true;
                    var number = port.GetInt64("port") ?? 0;
                    if (!byPort.TryGetValue(number, out before))
                    {
                        if (byPort.Count > Transaction.MaxOperations)
                        {
                            // What is chosen already is more than will be stored.
                            return chosen;
                        }

                        byPort[number] = before = PickPort(seed + (uint)byPort.Count, used, taken);
                    }
                }

                used.Add(before);
                port.Set("nodePort", before);
            }
        }

        return chosen | AllocateHealthCheckPort(spec, old, type, seed, used, taken);
    }

    private bool AllocateHealthCheckPort(ApiObject spec, ApiObject? old, string? type, uint seed, HashSet<long> used, TakenClaims taken)
    {
        if (type != "LoadBalancer" || spec.GetString("externalTrafficPolicy") != "Local")
        {
            return false;
        }

        if (spec.GetInt64("healthCheckNodePort") is > 0)
        {
            return false;
        }

        var before = old?.GetInt64("healthCheckNodePort") ?? 0;
        spec.Set("healthCheckNodePort", before > 0 ? before : PickPort(seed - 1, used, taken));
        return before == 0;
    }

    /// <summary>A free address, other than the two that have a meaning in the first range.</summary>
    private string PickAddress(List<IPNetwork> ranges, uint seed, TakenClaims taken)
    {
        IPAddress[] reserved = [ClusterDefaults.ApiAddressIn(ranges[0]), ClusterDefaults.DnsAddressIn(ranges[0])];
        return ranges.SelectMany(range => Candidates(range, seed)).Where(address => !reserved.Contains(address)).Select(address => address.ToString())
            .FirstOrDefault(address => !taken.Contains(ServiceAddresses.KeyOf(address)) && !ServiceRange.IsReserved(reader, address)) ?? throw Full("serviceIP");
    }

    /// <summary>The addresses of the range that are neither network nor broadcast.</summary>
    /// <remarks>Of a larger range the first 16 million are given: more than a store holds Services. Any other may be asked for.</remarks>
    private static IEnumerable<IPAddress> Candidates(IPNetwork range, uint seed)
    {
        var size = (uint)UInt128.Min(range.LastOffset(), (1u << 24) - 1) + 1;
        return Shuffle(seed, size).Where(offset => offset != 0 && (offset != size - 1 || range.Family() == AddressFamily.InterNetworkV6)).Select(offset => range.At(offset));
    }

    private long PickPort(uint seed, HashSet<long> used, TakenClaims taken) =>
        Shuffle(seed, (uint)(options.NodePortMax - options.NodePortMin + 1)).Select(offset => (long?)options.NodePortMin + offset)
            .FirstOrDefault(port => !used.Contains(port!.Value) && !taken.Contains(PortKey(port.Value))) ?? throw Full("nodePort");

    /// <summary>Each number below a size once, in an order that depends on the seed: requests that met at one number do not meet again at the next.</summary>
    private static IEnumerable<uint> Shuffle(uint seed, uint size)
    {
        // An odd stride passes all numbers below a power of two.
        var (round, start, stride) = (BitOperations.RoundUpToPowerOf2(size), Mix(seed), Mix(~seed) | 1);
        for (var i = 0u; i < round; i++)
        {
            if (((start + (i * stride)) & (round - 1)) is var number && number < size)
            {
                yield return number;
            }
        }
    }

    private static ApiStatusException Full(string what) => new(ApiStatus.InternalError($"failed to allocate a {what}: range is full"));

    private static string PortKey(long port) => string.Create(CultureInfo.InvariantCulture, $"ranges/servicenodeports/{port}");

    private static void AddPort(List<Claim> claims, long port, FieldPath path)
    {
        var key = PortKey(port);
        if (port > 0 && !claims.Exists(c => c.Key == key))
        {
            claims.Add(new Claim(key, FieldError.Invalid(path, port, "provided port is already allocated")));
        }
    }

    /// <summary>The same Service gets the same address after it was deleted, if nobody took it: FNV-1a.</summary>
    private static uint Hash(string text)
    {
        var hash = 2166136261u;
        foreach (var c in text)
        {
            hash = (hash ^ c) * 16777619u;
        }

        return hash;
    }

    private static uint Mix(uint value)
    {
        value = (value ^ (value >> 16)) * 2246822507u;
        value = (value ^ (value >> 13)) * 3266489909u;
        return value ^ (value >> 16);
    }
}
