namespace Trireme.Api.Volumes;

/// <summary>The event by which a kubelet tells the controller manager that a pod's claim is nearly full.</summary>
public static class VolumeFilling
{
    public const string Reason = "VolumeFilling";
    public const int WarningPercent = 90;

    /// <summary>How often it is repeated. More events would use up those that one pod may have.</summary>
    public static TimeSpan Interval { get; } = TimeSpan.FromMinutes(4);

    /// <summary>The event's message. It stays the same as the volume fills.</summary>
    public static string Describe(string claim, string resource) =>
        $"Claim {claim} has used at least {WarningPercent}% of its {resource}";

    /// <summary>The event's message while the claim still has room.</summary>
    public static string DescribeGrowth(string claim) =>
        $"Claim {claim} runs out of space within a week at its current growth";

    /// <summary>The claim that a message names.</summary>
    public static string? ClaimOf(string? message) => message?.Split(' ') is ["Claim", var claim, ..] ? claim : null;
}
