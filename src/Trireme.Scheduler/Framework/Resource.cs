using Trireme.Api;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Scheduler.Framework;

/// <summary>Amounts of every resource, in the units in which they are compared: thousandths of a core, bytes, pieces.</summary>
/// <remarks>A value, so that it lies within the node that is looked at.</remarks>
internal readonly struct Resource
{
    public long MilliCpu { get; private init; }

    public long Memory { get; private init; }

    public long EphemeralStorage { get; private init; }

    /// <summary>How many pods a node takes; not counted in a pod's own request.</summary>
    public long AllowedPods { get; private init; }

    /// <summary>Extended resources and huge pages by name; null when there are none. Shared between copies, and never changed.</summary>
    public Dictionary<string, long>? Scalars { get; private init; }

    public static Resource From(Dictionary<string, Quantity>? amounts) => Of((amounts ?? []).Select(a => (a.Key, Amount(a.Key, a.Value))));

    /// <summary>From amounts that are in these units already, each resource once.</summary>
    public static Resource Of(IEnumerable<(string Name, long Amount)> amounts)
    {
        var resource = default(Resource);
        Dictionary<string, long>? scalars = null;
        foreach (var (name, amount) in amounts)
        {
            switch (name)
            {
                case ResourceName.Cpu:
                    resource = resource with { MilliCpu = amount };
                    break;
                case ResourceName.Memory:
                    resource = resource with { Memory = amount };
                    break;
                case ResourceName.EphemeralStorage:
                    resource = resource with { EphemeralStorage = amount };
                    break;
                case ResourceName.Pods:
                    resource = resource with { AllowedPods = amount };
                    break;
                default:
                    (scalars ??= new(StringComparer.Ordinal))[name] = amount;
                    break;
            }
        }

        return resource with { Scalars = scalars };
    }

    public long Scalar(string name) => Scalars is not null && Scalars.TryGetValue(name, out var amount) ? amount : 0;

    /// <summary>The sum with a pod's request, or, with a sign of -1, the difference.</summary>
    public Resource Plus(in Resource other, int sign) => this with
    {
        MilliCpu = MilliCpu + (sign * other.MilliCpu),
        Memory = Memory + (sign * other.Memory),
        EphemeralStorage = EphemeralStorage + (sign * other.EphemeralStorage),
        Scalars = other.Scalars is null ? Scalars : ScalarsPlus(other.Scalars, sign),
    };

    public bool SameAs(Resource other)
    {
        if (MilliCpu != other.MilliCpu || Memory != other.Memory || EphemeralStorage != other.EphemeralStorage
            || AllowedPods != other.AllowedPods || (Scalars?.Count ?? 0) != (other.Scalars?.Count ?? 0))
        {
            return false;
        }

        return Scalars is null || Scalars.All(s => other.Scalars!.TryGetValue(s.Key, out var amount) && amount == s.Value);
    }

    /// <summary>A quantity in the unit of its resource. One that cannot be read counts as nothing: the API validates what it stores.</summary>
    public static long Amount(string name, Quantity quantity)
    {
        return Quantity.TryParse(quantity.ToString(), out var value) ? Amount(name, value) : 0;
    }

    /// <summary>An amount of a resource in the unit in which nodes are compared, rounded up.</summary>
    public static long Amount(string name, decimal value)
    {
        var scaled = name == ResourceName.Cpu ? value * 1000 : value;
        return scaled >= long.MaxValue ? long.MaxValue : (long)decimal.Ceiling(scaled);
    }

    private Dictionary<string, long> ScalarsPlus(Dictionary<string, long> others, int sign)
    {
        var sum = new Dictionary<string, long>(Scalars ?? [], StringComparer.Ordinal);
        foreach (var (name, amount) in others)
        {
            sum[name] = Scalar(name) + (sign * amount);
        }

        return sum;
    }
}
