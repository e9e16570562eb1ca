using System.Text.Json.Serialization;
using Trireme.Cluster.Upgrades;

namespace Trireme.Cluster.Reporting;

/// <summary>What an upgrade would do, and what it would stumble over. The JSON of <c>trireme upgrade plan -o json</c>; fields are only ever added.</summary>
public sealed record UpgradePlan
{
    /// <summary>What machines would run.</summary>
    public required ProgramId Program { get; init; }

    public IReadOnlyList<PlannedMachine> Machines { get; init; } = [];

    public IReadOnlyList<UpgradeCheck> Checks { get; init; } = [];

    /// <summary>The last order that was given; null when there was none.</summary>
    public UpgradeOrder? Order { get; init; }

    /// <summary>Whether nothing stands in the way.</summary>
    public bool IsPossible => Checks.All(c => c.Result != CheckResult.Refused);

    /// <summary>What a command should wait for; null if nothing is refused, or if waiting cannot help.</summary>
    public string? FindUnready()
    {
        // An upgrade in progress restarts servers itself, and following or replacing it needs no healthy cluster.
        var isRolling = Order is { State: UpgradeState.Rolling };
        var reasons = Checks.Where(c => c.Result == CheckResult.Refused).Select(c => c.Unready).ToList();
        var isPermanent = reasons.Contains(null);
        return isRolling || isPermanent ? null : reasons.FirstOrDefault();
    }
}

/// <param name="Name">Name of its node, or of a witness.</param>
/// <param name="Role"><c>server</c>, <c>worker</c> or <c>witness</c>.</param>
/// <param name="ControlPlane">What runs its control plane; null when it has none, or does not say.</param>
/// <param name="Node">What runs its kubelet and proxy; null when it does not say.</param>
/// <param name="Turns">When its turns come, counted from 1; empty when it has none.</param>
public sealed record PlannedMachine(string Name, string Role, ProgramId? ControlPlane, ProgramId? Node, IReadOnlyList<int> Turns)
{
    /// <summary>Its CPU architecture; null when it is unknown.</summary>
    public string? Architecture { get; init; }

    /// <summary>The binary for that architecture; null when there is none.</summary>
    public ProgramId? Target { get; init; }
}

/// <summary>How a check went.</summary>
public enum CheckResult
{
    /// <summary>All is well.</summary>
    Passed,

    /// <summary>Worth knowing.</summary>
    Noted,

    /// <summary>No upgrade begins before this is mended.</summary>
    Refused,
}

/// <param name="Name">What was looked at.</param>
/// <param name="Result">How it went.</param>
/// <param name="Text">What was seen, and what helps.</param>
public sealed record UpgradeCheck(string Name, CheckResult Result, string Text)
{
    /// <summary>The cause of a refusal that may end without the operator. Not part of the JSON.</summary>
    internal string? Unready { get; init; }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true, UseStringEnumConverter = true)]
[JsonSerializable(typeof(UpgradePlan))]
public sealed partial class UpgradePlanJson : JsonSerializerContext;
