namespace Trireme.Proxy.Detection;

/// <summary>How many milliseconds traffic waits after a peer or path answers again.</summary>
internal static class HoldDown
{
    public const int Min = 1000;

    private const int Max = 16_000;
    private const int FlapMemory = 60_000;

    /// <summary>True from the fourth failure in a series until the series ends.</summary>
    public static bool IsFlapping(int holdDown, long sinceReturn) => holdDown >= 8 * Min && sinceReturn < FlapMemory;

    public static int AfterFailure(int previous, long sinceReturn) =>
        sinceReturn < FlapMemory ? Math.Min(previous * 2, Max) : Min;
}
