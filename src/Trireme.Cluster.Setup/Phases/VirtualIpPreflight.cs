using System.Net;
using Trireme.Api.Balancers;
using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Settings;
using Trireme.Cluster.VirtualIp;

namespace Trireme.Cluster.Phases;

/// <summary>Checks a change of the virtual IP against the whole cluster, before any machine gets it.</summary>
public sealed class VirtualIpPreflight(PhaseContext context)
{
    /// <summary>Does nothing for a change of other settings.</summary>
    /// <exception cref="PhaseException">The change is refused.</exception>
    public async Task RunAsync(SettingsProposal proposal, CancellationToken cancellationToken)
    {
        if (proposal.Changes.FirstOrDefault(change => change.Key == MachineConfig.VirtualIPKey) is not { } change)
        {
            return;
        }

        var admin = context.Admin();
        var settings = new SettingsAdmin(context.Directory, admin, context.Time);
        var machines = await settings.MachinesAsync(proposal.From, cancellationToken);
        var nodes = await admin.ListAsync<Node>(null, null, cancellationToken);
        var services = await admin.ListAsync<Service>(null, null, cancellationToken);
        var local = new LocalSettings(context.Directory);
        var next = local.Plan(proposal.To).Config;
        var former = IPAddress.TryParse(change.From, out var address) ? address : null;
        if (Problems(former, next, machines, nodes.Items, services.Items).FirstOrDefault() is { } problem)
        {
            throw new PhaseException($"virtualIP cannot be changed: {problem}");
        }

        await new VirtualIpCheck(context.Directory, context.Time).EnsureUsableAsync(
            next,
            local.RestoresVirtualIP(next),
            cancellationToken
        );
    }

    internal static IEnumerable<string> Problems(
        IPAddress? former,
        MachineConfig next,
        IEnumerable<MachineSettings> machines,
        IEnumerable<Node> nodes,
        IEnumerable<Service> services
    )
    {
        foreach (var machine in machines.Where(machine => !machine.CanChangeVirtualIP))
        {
            yield return $"{machine.Name} runs an older version, or has not reported yet: upgrade all machines first";
        }

        var given = Equals(former, next.VirtualIP) ? null : former;
        if (given is not null && next.ControlPlaneEndpoint is not null && Is(next.PublicServer.IdnHost, given))
        {
            yield return $"controlPlaneEndpoint is {next.ControlPlaneEndpoint}: change it in the same command";
        }

        foreach (var node in nodes.Where(n => n.Status?.Addresses?.Exists(a => Is(a.Address, next.VirtualIP)) == true))
        {
            yield return $"{next.VirtualIP} is the address of {node.Metadata.Name}";
        }

        foreach (var service in services)
        {
            var name = $"Service {service.Metadata.Namespace}/{service.Metadata.Name}";
            string?[] requested = [service.Spec?.LoadBalancerIP, .. service.Spec?.ExternalIPs ?? []];
            if (requested.Any(text => Is(text, given)))
            {
                yield return $"{name} has {given} as its loadBalancerIP or in its externalIPs: remove it there first";
            }

            // Without a pool, a Service lists the virtual IP itself.
            var hasOwnAddress = service.Assignment()?.Reason is null or LoadBalancers.FromPool;
            if (hasOwnAddress && service.BalancerAddresses().Any(address => address.Equals(next.VirtualIP)))
            {
                yield return $"{next.VirtualIP} is the address of {name}";
            }
        }
    }

    private static bool Is(string? text, IPAddress? address) =>
        IPAddress.TryParse(text, out var parsed) && parsed.Equals(address);
}
