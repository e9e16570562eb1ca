using System.Runtime.CompilerServices;
using Trireme.Cluster.Engines;
using Trireme.Volumes.Nodes;

namespace Trireme.Volumes.Tests.Nodes;

/// <summary>Lets the test program serve as the probe process, as the trireme binary does.</summary>
internal static class TestProbeWorker
{
    private const string Flag = "--probe-volumes";

    public static string[] Command => [.. Programs.This(), Flag];

    [ModuleInitializer]
    internal static void ServeIfAsked()
    {
        if (Environment.GetCommandLineArgs() is [_, Flag])
        {
            ProbeWorker.Serve(Console.In, Console.Out);
            Environment.Exit(0);
        }
    }
}
