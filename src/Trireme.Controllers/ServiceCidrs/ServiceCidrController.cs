using System.Net;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Validation;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;
using Trireme.Primitives;

namespace Trireme.Controllers.ServiceCidrs;

/// <summary>Marks additional ServiceCIDRs as ready, and keeps a deleted one while a Service depends on it.</summary>
internal sealed class ServiceCidrController : Controller
{
    private const string Finalizer = "networking.k8s.io/service-cidr-finalizer";

    // An API server allocates from a deleted range until its cache shows the deletion.
    private static readonly TimeSpan s_deletionGrace = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_recheck = TimeSpan.FromSeconds(5);

    private readonly ISharedInformer<ServiceCIDR> _cidrs;
    private readonly ISharedInformer<Service> _services;
    private readonly ISharedInformer<Node> _nodes;

    public ServiceCidrController(ControllerContext context)
        : base("service-cidr-controller", context, 1)
    {
        _cidrs = context.Informers.For<ServiceCIDR>();
        _services = context.Informers.For<Service>();
        _nodes = context.Informers.For<Node>();
        _cidrs.AddEventHandler(new(Enqueue, (_, now) => Enqueue(now)));
    }

    internal override async Task<ReconcileResult> ReconcileAsync(
        NamespacedName key,
        CancellationToken cancellationToken
    )
    {
        if (key.Name == ServiceCidrRanges.DefaultName || _cidrs.Indexer.Get(null, key.Name)?.Clone() is not { } cidr)
        {
            return ReconcileResult.Done;
        }

        var isProtected = cidr.Metadata.Finalizers?.Contains(Finalizer) == true;
        if (cidr.Metadata.DeletionTimestamp is { } deleted)
        {
            return isProtected ? await ReleaseAsync(cidr, deleted, cancellationToken) : ReconcileResult.Done;
        }

        if (!isProtected)
        {
            (cidr.Metadata.Finalizers ??= []).Add(Finalizer);
            cidr = await Client.UpdateAsync(cidr, cancellationToken);
        }

        if (cidr.Ranges().Select(Overlap).FirstOrDefault(text => text is not null) is { } overlap)
        {
            await ReportAsync(cidr, "False", ServiceCidrRanges.Overlapping, overlap, cancellationToken);
            return ReconcileResult.After(s_recheck);
        }

        await ReportAsync(cidr, "True", "Ready", "Services can get addresses from this range", cancellationToken);
        return ReconcileResult.Done;
    }

    private static IEnumerable<IPAddress> Addresses(IEnumerable<string?>? texts) =>
        (texts ?? []).Select(text => AddressRules.TryParse(text, out var address) ? address : null).OfType<IPAddress>();

    // A Service with the address of a pod or a node would take its traffic.
    private string? Overlap(IPNetwork range)
    {
        if (AddressRanges.TryParse(Context.Options.ClusterCidr, out var pods) && pods.Overlaps(range))
        {
            return $"{range} overlaps the pod CIDR {pods}";
        }

        var nodeAddresses = Addresses(
            _nodes.Indexer.List().SelectMany(node => node.Status?.Addresses ?? []).Select(a => a.Address)
        );
        return nodeAddresses.Any(range.Contains) ? $"{range} contains the address of a node" : null;
    }

    private async Task<ReconcileResult> ReleaseAsync(
        ServiceCIDR cidr,
        DateTimeOffset deleted,
        CancellationToken cancellationToken
    )
    {
        var isNeeded =
            Time.GetUtcNow() < deleted + s_deletionGrace
            || IsNeeded(cidr, _services.Indexer.List())
            || IsNeeded(cidr, (await Client.Confirmed().ListAsync<Service>(null, null, cancellationToken)).Items);
        if (isNeeded)
        {
            if (cidr.ReadyCondition()?.Status != "False")
            {
                await ReportAsync(
                    cidr,
                    "False",
                    "Terminating",
                    "It is removed once no Service depends on its addresses",
                    cancellationToken
                );
            }

            return ReconcileResult.After(s_recheck);
        }

        cidr.Metadata.Finalizers!.Remove(Finalizer);
        await Client.UpdateAsync(cidr, cancellationToken);
        return ReconcileResult.Done;
    }

    private bool IsNeeded(ServiceCIDR cidr, IEnumerable<Service> services)
    {
        var own = cidr.Ranges().ToList();
        var others = _cidrs
            .Indexer.List()
            .Where(other => other.IsAllocatable())
            .SelectMany(other => other.Ranges())
            .ToList();
        return services
            .SelectMany(service => Addresses(service.Spec?.ClusterIPs))
            .Any(address =>
                own.Exists(range => range.Contains(address)) && !others.Exists(range => range.Contains(address))
            );
    }

    private async Task ReportAsync(
        ServiceCIDR cidr,
        string status,
        string reason,
        string message,
        CancellationToken cancellationToken
    )
    {
        var before = cidr.ReadyCondition();
        if (before?.Status == status && before.Message == message)
        {
            return;
        }

        var conditions = (cidr.Status ??= new()).Conditions ??= [];
        conditions.RemoveAll(condition => condition.Type == "Ready");
        conditions.Add(
            new()
            {
                Type = "Ready",
                Status = status,
                Reason = reason,
                Message = message,
                LastTransitionTime = before?.Status == status ? before.LastTransitionTime : Time.GetUtcNow(),
            }
        );
        await Client.UpdateStatusAsync(cidr, cancellationToken);
    }
}
