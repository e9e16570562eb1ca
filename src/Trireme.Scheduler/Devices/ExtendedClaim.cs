using Trireme.Api.Devices;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Resource.V1;
using ResourceClaim = Trireme.Api.Models.Resource.V1.ResourceClaim;

namespace Trireme.Scheduler.Devices;

/// <summary>The claim for a pod's extended resources, and which container uses which request (KEP-5004).</summary>
internal sealed class ExtendedClaim
{
    private readonly List<Container> _containers;
    private readonly int _initCount;
    private readonly List<DeviceRequest> _requests = [];
    private readonly List<ContainerExtendedResourceRequest> _mappings = [];

    /// <param name="pod">The pod.</param>
    /// <param name="classes">The device class of each resource to claim.</param>
    public ExtendedClaim(Pod pod, IEnumerable<KeyValuePair<string, string>> classes)
    {
        _containers = [.. pod.Spec?.InitContainers ?? [], .. pod.Spec?.Containers ?? []];
        _initCount = pod.Spec?.InitContainers?.Count ?? 0;
        foreach (var (resource, deviceClass) in classes)
        {
            AddResource(resource, deviceClass);
        }

        _requests.Sort((left, right) => string.CompareOrdinal(left.Name, right.Name));
        Claim = new()
        {
            Metadata = new()
            {
                Namespace = pod.Metadata.Namespace,
                Name = DeviceClaims.ExtendedName(pod.Metadata),
                Annotations = new() { [DeviceClaims.ExtendedAnnotation] = "true" },
                OwnerReferences =
                [
                    new()
                    {
                        ApiVersion = "v1",
                        Kind = "Pod",
                        Name = pod.Metadata.Name,
                        Uid = pod.Metadata.Uid,
                        Controller = true,
                    },
                ],
            },
            Spec = new() { Devices = new() { Requests = _requests } },
        };
    }

    public ResourceClaim Claim { get; }

    public PodExtendedResourceClaimStatus Status =>
        new() { ResourceClaimName = Claim.Metadata.Name, RequestMappings = _mappings };

    private void AddResource(string resource, string deviceClass)
    {
        var users = Enumerable.Range(0, _containers.Count).Where(index => Wanted(index) > 0).ToList();
        var lasting = users.FindAll(index => index >= _initCount || _containers[index].IsSidecar());
        foreach (var index in lasting)
        {
            AddRequest(index, Wanted(index));
            Map(index, index);
        }

        // An init container borrows the devices of containers that start after it has ended.
        List<(int Index, long Count)> shortfalls = [];
        foreach (var index in users.Except(lasting))
        {
            var missing = Wanted(index);
            foreach (var lender in lasting.Where(later => later > index).TakeWhile(_ => missing > 0))
            {
                Map(index, lender);
                missing -= Wanted(lender);
            }

            if (missing > 0)
            {
                shortfalls.Add((index, missing));
            }
        }

        // Init containers run one at a time, so the largest shortfall serves all.
        if (shortfalls.Count > 0)
        {
            var (largest, count) = shortfalls.MaxBy(shortfall => shortfall.Count);
            AddRequest(largest, count);
            shortfalls.ForEach(shortfall => Map(shortfall.Index, largest));
        }

        long Wanted(int index) => _containers[index].Resources?.Requests?.GetValueOrDefault(resource).LongValue ?? 0;

        void AddRequest(int index, long count) =>
            _requests.Add(
                new()
                {
                    Name = RequestName(index, resource),
                    Exactly = new()
                    {
                        DeviceClassName = deviceClass,
                        AllocationMode = DeviceAllocationMode.ExactCount,
                        Count = count,
                    },
                }
            );

        void Map(int user, int owner) =>
            _mappings.Add(
                new()
                {
                    ContainerName = _containers[user].Name,
                    ResourceName = resource,
                    RequestName = RequestName(owner, resource),
                }
            );
    }

    private string RequestName(int container, string resource)
    {
        var position = _containers[container]
            .Resources!.Requests!.Keys.Count(name => string.CompareOrdinal(name, resource) < 0);
        return $"container-{container}-request-{position}";
    }
}
