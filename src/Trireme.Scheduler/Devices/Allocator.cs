using Trireme.Api.Devices;
using Trireme.Api.Models.Resource.V1;
using Trireme.Cel;
using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Devices;

/// <summary>Finds devices for one pod, node by node. It lasts for one scheduling cycle.</summary>
/// <remarks>Work is bounded by counts and not by time, so a busy machine reaches the same verdicts.</remarks>
internal sealed class Allocator(DeviceCatalog catalog, ClaimCache claims)
{
    private const int StepsPerPod = 2_000_000;
    private const int MaxStepsPerNode = 500_000;

    // Nodes on which the search is hard must not hide a later one on which it is easy.
    private const int MinStepsPerNode = 2_000;
    private const long SelectorCostPerPod = 50 * CelProgram.CostLimit;

    private readonly Dictionary<DevicePool, PoolUsage> _usage = [];
    private readonly Dictionary<(RequestOption, PoolDevice), DeviceChoice?> _choices = [];
    private readonly CostBudget _selectorBudget = new(SelectorCostPerPod);
    private long _stepsLeft = StepsPerPod;

    /// <summary>Adds the options of each of a claim's requests.</summary>
    /// <returns>Why the claim cannot be allocated on any node, or null.</returns>
    public string? AddRequests(ResourceClaim claim, List<List<RequestOption>> requests)
    {
        decimal needed = 0;
        foreach (var request in claim.Spec?.Devices?.Requests ?? [])
        {
            List<RequestOption> options = [];
            foreach (var spec in request.Alternatives())
            {
                if (catalog.Class(spec.DeviceClassName ?? "") is not { } deviceClass)
                {
                    return $"request {request.Name}: device class {spec.DeviceClassName} does not exist";
                }

                options.Add(new RequestOption(claim, request, spec, deviceClass));
            }

            // A newer API server may accept forms that this scheduler does not know.
            if (
                options.Count == 0
                || options.Exists(option =>
                    !option.WantsAll && option.Spec.AllocationMode != DeviceAllocationMode.ExactCount
                )
            )
            {
                return $"request {request.Name}: unsupported request type or allocation mode";
            }

            needed += options.Min(option => option.Spec.Count);
            requests.Add(options);
        }

        return needed > DeviceClaims.MaxDevices
            ? $"claim {claim.Metadata.Name} requests more than the limit of {DeviceClaims.MaxDevices} devices"
            : null;
    }

    /// <summary>The devices for all requests, or null and the reason.</summary>
    /// <exception cref="InvalidOperationException">A selector failed, which stops the pod on every node.</exception>
    public List<DeviceChoice>? Allocate(NodeInfo node, List<List<RequestOption>> requests, out string reason)
    {
        var devices = catalog
            .PoolsFor(node.Name)
            .SelectMany(pool => pool.Devices)
            .Where(device => device.IsReachableFrom(node))
            .ToList();
        string? poolProblem = null;
        var search = new DeviceSearch(requests, Candidates, Math.Clamp(_stepsLeft, MinStepsPerNode, MaxStepsPerNode));
        var found = search.Run();
        _stepsLeft -= search.Steps;
        var detail = search.GaveUp ? "too many device combinations to search" : poolProblem;
        reason = detail is null ? "cannot allocate all claims" : $"cannot allocate all claims: {detail}";
        return found;

        List<DeviceChoice> Candidates(RequestOption option)
        {
            var choices = devices.Select(device => ChoiceOf(option, device)).OfType<DeviceChoice>().ToList();

            // The missing slices of any pool may hold devices that "all" includes.
            var relevant = option.WantsAll ? devices : choices.Select(choice => choice.Device);
            if (relevant.FirstOrDefault(device => device.Pool.Problem is not null) is { } broken)
            {
                poolProblem = $"a pool of driver {broken.Slice.Driver} {broken.Pool.Problem}";
                choices.RemoveAll(choice => option.WantsAll || choice.Device.Pool.Problem is not null);
            }

            return choices;
        }
    }

    private DeviceChoice? ChoiceOf(RequestOption option, PoolDevice device)
    {
        if (!_choices.TryGetValue((option, device), out var choice))
        {
            _choices[(option, device)] = choice = Evaluate(option, device);
        }

        return choice;
    }

    private DeviceChoice? Evaluate(RequestOption option, PoolDevice device)
    {
        if (!CapacityShares.TryCompute(device, option.Spec.Capacity, out var share))
        {
            return null;
        }

        var choice = new DeviceChoice(option, device, UsageOf(device.Pool), share);
        if (option.Selects(device, _selectorBudget, out var error))
        {
            return choice;
        }

        if (_selectorBudget.Left <= 0)
        {
            throw new InvalidOperationException(
                $"claim {option.Claim.Metadata.Name}: the selectors exceed the cost limit for one pod"
            );
        }

        return error is null ? null : choice with { Error = error };
    }

    private PoolUsage UsageOf(DevicePool pool) =>
        _usage.TryGetValue(pool, out var usage)
            ? usage
            : _usage[pool] = new PoolUsage(pool, claims.AllocatedFrom(pool.Id));
}
