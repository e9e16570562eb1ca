using Trireme.Api;

namespace Trireme.Ingress.Tests;

/// <summary>The replicas of all tests share one address, so a test that depends on a port needs its own.</summary>
internal static class OwnPort
{
    private static int s_last = Ports.FirstOfIngress + Ports.CountOfIngress;

    /// <summary>A port that a replica accepts from its state folder, and that no other test has got.</summary>
    public static int Next() => Interlocked.Decrement(ref s_last);
}
