using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;

namespace Trireme.Api;

/// <summary>The IPAddress objects that show the cluster IPs. Any other IPAddress reserves its address.</summary>
public static class ServiceIPAddresses
{
    public const string ManagerLabel = "ipaddress.kubernetes.io/managed-by";
    public const string Manager = "ipallocator.k8s.io";

    public static IPAddressObject Of(Service service, string address) =>
        new()
        {
            Metadata = new()
            {
                Name = address,
                Labels = new()
                {
                    [ManagerLabel] = Manager,
                    ["ipaddress.kubernetes.io/ip-family"] = address.Contains(':', StringComparison.Ordinal)
                        ? "IPv6"
                        : "IPv4",
                },
            },
            Spec = new()
            {
                ParentRef = new()
                {
                    Resource = "services",
                    Namespace = service.Metadata.Namespace,
                    Name = service.Metadata.Name!,
                },
            },
        };

    public static bool IsReservation(this IPAddressObject address) =>
        address.Metadata.Labels?.GetValueOrDefault(ManagerLabel) != Manager;
}
