using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Resource.V1;
using ResourceClaim = Trireme.Api.Models.Resource.V1.ResourceClaim;

namespace Trireme.Scheduler.Devices;

/// <summary>Builds and compares the <c>status.allocation</c> of claims.</summary>
internal static class Allocations
{
    public static AllocationResult Create(
        ResourceClaim claim,
        List<DeviceChoice> choices,
        string node,
        DateTimeOffset now
    ) =>
        new()
        {
            Devices = new() { Results = choices.ConvertAll(Result), Config = [.. Configuration(claim, choices)] },
            NodeSelector = Nodes(choices.ConvertAll(choice => choice.Device), node),
            AllocationTimestamp = now,
        };

    /// <summary>Whether both give the same devices on the same nodes.</summary>
    public static bool AreSame(AllocationResult left, AllocationResult? right) =>
        right is not null
        && Identities(left).SequenceEqual(Identities(right))
        && ModelJson.JsonEquals(left.NodeSelector, right.NodeSelector);

    private static IEnumerable<(string?, string?, string?, string?)> Identities(AllocationResult allocation) =>
        (allocation.Devices?.Results ?? []).Select(result =>
            (result.Driver, result.Pool, result.Device, result.ShareID)
        );

    private static DeviceRequestAllocationResult Result(DeviceChoice choice) =>
        new()
        {
            Request = choice.Option.Name,
            Driver = choice.Device.Slice.Driver,
            Pool = choice.Device.Slice.Pool?.Name,
            Device = choice.Device.Spec.Name,
            AdminAccess = choice.Option.IsAdmin ? true : null,
            Tolerations = choice.Option.Spec.Tolerations,
            BindingConditions = choice.Device.Spec.BindingConditions,
            BindingFailureConditions = choice.Device.Spec.BindingFailureConditions,
            ShareID = choice.Share is null ? null : Guid.NewGuid().ToString(),
            ConsumedCapacity = choice.Share,
        };

    // Drivers let later entries override earlier ones, so the classes' come first.
    private static IEnumerable<DeviceAllocationConfiguration> Configuration(
        ResourceClaim claim,
        List<DeviceChoice> choices
    )
    {
        var options = choices.Select(choice => choice.Option).Distinct().ToList();
        foreach (var ofClass in options.GroupBy(option => option.Class.Metadata.Name))
        {
            foreach (var config in ofClass.First().Class.Spec?.Config ?? [])
            {
                yield return new()
                {
                    Source = AllocationConfigSource.FromClass,
                    Requests = [.. ofClass.Select(option => option.Name)],
                    Opaque = config.Opaque,
                };
            }
        }

        foreach (var config in claim.Spec?.Devices?.Config ?? [])
        {
            if (config.Requests is null or [] || options.Exists(option => option.IsIn(config.Requests)))
            {
                yield return new()
                {
                    Source = AllocationConfigSource.FromClaim,
                    Requests = config.Requests,
                    Opaque = config.Opaque,
                };
            }
        }
    }

    private static NodeSelector? Nodes(List<PoolDevice> devices, string node)
    {
        if (devices.Exists(device => device.NodeName is not null || device.Spec.BindsToNode == true))
        {
            var name = new NodeSelectorRequirement
            {
                Key = NodeTerms.NameField,
                Operator = "In",
                Values = [node],
            };
            return new() { NodeSelectorTerms = [new() { MatchFields = [name] }] };
        }

        // A device's selector has exactly one term, so one term expresses their intersection.
        var terms = devices.SelectMany(device => device.NodeSelector?.NodeSelectorTerms ?? []).ToList();
        var all = new NodeSelectorTerm
        {
            MatchExpressions = Distinct(terms.SelectMany(term => term.MatchExpressions ?? [])),
            MatchFields = Distinct(terms.SelectMany(term => term.MatchFields ?? [])),
        };
        return terms.Count == 0 ? null : new() { NodeSelectorTerms = [all] };
    }

    private static List<NodeSelectorRequirement>? Distinct(IEnumerable<NodeSelectorRequirement> requirements) =>
        requirements.DistinctBy(each => (each.Key, each.Operator, string.Join(',', each.Values ?? []))).ToList()
            is [_, ..] distinct
            ? distinct
            : null;
}
