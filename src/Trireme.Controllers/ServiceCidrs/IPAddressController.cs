using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Validation;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.ServiceCidrs;

/// <summary>Keeps an IPAddress for each cluster IP. They only show what the Service's own transaction has claimed.</summary>
internal sealed class IPAddressController : Controller
{
    private const string ByClusterIP = "cluster-ip";

    private readonly ISharedInformer<Service> _services;
    private readonly ISharedInformer<IPAddressObject> _addresses;

    public IPAddressController(ControllerContext context)
        : base("ipaddress-controller", context, 1)
    {
        _services = context.Informers.For<Service>();
        _addresses = context.Informers.For<IPAddressObject>();
        _services.Indexer.AddIndex(ByClusterIP, AddressesOf);
        _services.AddEventHandler(new(EnqueueAll, (before, after) => EnqueueBoth(before, after), EnqueueAll));
        _addresses.AddEventHandler(new(Enqueue, (_, now) => Enqueue(now), Enqueue));

        void EnqueueAll(Service service) => AddressesOf(service).ForEach(address => Queue.Add(new("", address)));

        void EnqueueBoth(Service before, Service after) => Array.ForEach([before, after], EnqueueAll);
    }

    internal override async Task<ReconcileResult> ReconcileAsync(
        NamespacedName key,
        CancellationToken cancellationToken
    )
    {
        var owner = _services.Indexer.ByIndex(ByClusterIP, key.Name).FirstOrDefault();
        var present = _addresses.Indexer.Get(null, key.Name);
        try
        {
            if (present is null && owner is not null)
            {
                await Client.CreateAsync(ServiceIPAddresses.Of(owner, key.Name), cancellationToken);
            }
            else if (
                present is { Metadata.DeletionTimestamp: null }
                && !present.IsReservation()
                && !Names(present, owner)
            )
            {
                // The parent cannot be changed, so a new owner gets a new object.
                var unchanged = new DeleteRequest(PreconditionUid: present.Metadata.Uid);
                await Client.DeleteAsync<IPAddressObject>(null, key.Name, unchanged, cancellationToken);
            }
        }
        catch (ApiException error) when (error.IsAlreadyExists || error.IsNotFound)
        {
            // The cache was behind, and its next event brings the key back.
        }

        return ReconcileResult.Done;
    }

    private static bool Names(IPAddressObject address, Service? service) =>
        service is not null
        && address.Spec?.ParentRef is { } parent
        && (parent.Namespace, parent.Name) == (service.Metadata.Namespace, service.Metadata.Name);

    private static List<string> AddressesOf(Service service) =>
        [
            .. (service.Spec?.ClusterIPs ?? [])
                .Select(text => AddressRules.TryParse(text, out var address) ? address.ToString() : null)
                .OfType<string>(),
        ];
}
