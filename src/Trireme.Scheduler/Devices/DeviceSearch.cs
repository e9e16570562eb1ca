using System.Runtime.CompilerServices;
using Trireme.Api.Devices;
using Trireme.Api.Models.Resource.V1;

namespace Trireme.Scheduler.Devices;

/// <summary>
/// A backtracking search for the first combination of one node's devices that satisfies every request.
/// </summary>
/// <param name="requests">The options of each request, best first. The requests of a claim are adjacent.</param>
/// <param name="candidatesOf">The devices that an option selects, whether free or not.</param>
/// <param name="maxSteps">How many choices to try before giving up.</param>
internal sealed class DeviceSearch(
    List<List<RequestOption>> requests,
    Func<RequestOption, List<DeviceChoice>> candidatesOf,
    long maxSteps
)
{
    private readonly Dictionary<RequestOption, List<DeviceChoice>> _candidates = [];
    private readonly Dictionary<DeviceConstraint, List<object?>> _constrained = [];
    private readonly List<DeviceChoice> _chosen = [];

    public long Steps { get; private set; }

    public bool GaveUp { get; private set; }

    /// <summary>The chosen devices, or null. Leaves the pools' usage as it was.</summary>
    public List<DeviceChoice>? Run()
    {
        foreach (var option in requests.SelectMany(options => options))
        {
            _candidates[option] = candidatesOf(option).FindAll(choice => option.WantsAll || choice.IsAvailable);
            option.Constraints.ForEach(constraint => _constrained.TryAdd(constraint, []));
        }

        List<DeviceChoice>? found = HasEnoughDevices() && Satisfy(0, 0) ? [.. _chosen] : null;
        while (_chosen.Count > 0)
        {
            Pop();
        }

        return found;
    }

    // Counting settles the common case of a full node, for which the search would try every combination.
    private bool HasEnoughDevices()
    {
        if (!requests.TrueForAll(options => options.Exists(option => Needed(option) <= _candidates[option].Count)))
        {
            return false;
        }

        var exclusive = requests.FindAll(options => options.TrueForAll(IsExclusive));
        var offered = exclusive
            .SelectMany(options => options)
            .SelectMany(option => _candidates[option])
            .DistinctBy(choice => choice.Device);
        return exclusive.Sum(options => options.Min(Needed)) <= offered.Count();
    }

    private bool IsExclusive(RequestOption option) =>
        !option.IsAdmin && _candidates[option].TrueForAll(choice => choice.Share is null);

    private long Needed(RequestOption option) =>
        option.WantsAll ? Math.Max(_candidates[option].Count, 1) : option.Spec.Count;

    // claimStart is where the current claim's devices begin among the chosen ones.
    private bool Satisfy(int request, int claimStart)
    {
        if (request == requests.Count)
        {
            return true;
        }

        if (request > 0 && requests[request][0].Claim != requests[request - 1][0].Claim)
        {
            claimStart = _chosen.Count;
        }

        foreach (var option in requests[request])
        {
            var fitsClaim = Needed(option) <= DeviceClaims.MaxDevices - (_chosen.Count - claimStart);
            if (fitsClaim && Choose(_candidates[option], 0, Needed(option)))
            {
                return true;
            }
        }

        return false;

        // Only later candidates follow, so that no set is tried in a second order.
        bool Choose(List<DeviceChoice> candidates, int first, long needed)
        {
            if (needed == 0)
            {
                return Satisfy(request + 1, claimStart);
            }

            for (var i = first; i + needed <= candidates.Count && TakeStep(); i++)
            {
                if (!Allows(candidates[i], claimStart))
                {
                    continue;
                }

                Push(candidates[i]);
                if (Choose(candidates, i + 1, needed - 1))
                {
                    return true;
                }

                Pop();
            }

            return false;
        }
    }

    private bool TakeStep()
    {
        GaveUp |= ++Steps > maxSteps || !RuntimeHelpers.TryEnsureSufficientExecutionStack();
        return !GaveUp;
    }

    private bool Allows(DeviceChoice choice, int claimStart)
    {
        if (choice.Error is { } error)
        {
            throw new InvalidOperationException(error);
        }

        // Even with admin access, a claim lists an unshared device only once.
        if (
            !choice.IsAvailable
            || (choice.Share is null && _chosen.FindIndex(claimStart, other => other.Device == choice.Device) >= 0)
        )
        {
            return false;
        }

        for (var i = 0; i < choice.Attributes.Count; i++)
        {
            var (constraint, value) = (choice.Option.Constraints[i], choice.Attributes[i]);
            var others = _constrained[constraint];
            var mustMatch = constraint.MatchAttribute is not null;
            if (value is null || (others.Count > 0 && others.Contains(value) != mustMatch))
            {
                return false;
            }
        }

        return true;
    }

    private void Push(DeviceChoice choice)
    {
        _chosen.Add(choice);
        Consume(choice, 1);
        for (var i = 0; i < choice.Attributes.Count; i++)
        {
            _constrained[choice.Option.Constraints[i]].Add(choice.Attributes[i]);
        }
    }

    private void Pop()
    {
        var choice = _chosen[^1];
        _chosen.RemoveAt(_chosen.Count - 1);
        Consume(choice, -1);
        foreach (var constraint in choice.Option.Constraints)
        {
            _constrained[constraint].RemoveAt(_constrained[constraint].Count - 1);
        }
    }

    private static void Consume(DeviceChoice choice, int sign)
    {
        if (!choice.Option.IsAdmin)
        {
            choice.Usage.Add(choice.Device, choice.Share, sign);
        }
    }
}
