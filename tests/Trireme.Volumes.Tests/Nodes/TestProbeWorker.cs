using System.Runtime.CompilerServices;
using Trireme.Ceph.Mounts;
using Trireme.Cluster.Engines;
using Trireme.Volumes.Nodes;

namespace Trireme.Volumes.Tests.Nodes;

/// <summary>Lets the test program serve as the probe process, as the trireme binary does.</summary>
internal static class TestProbeWorker
{
    private const string Flag = "--probe-volumes";
    private const string SyncFlag = "--sync-volume";

    public static VolumeSync Sync => new([.. Programs.This(), SyncFlag]);

    public static string[] Command => [.. Programs.This(), Flag];

    [ModuleInitializer]
    internal static void ServeIfAsked()
    {
        if (Environment.GetCommandLineArgs() is [_, Flag])
        {
            ProbeWorker.Serve(Console.In, Console.Out);
            Environment.Exit(0);
        }

        if (Environment.GetCommandLineArgs() is [_, SyncFlag, var path])
        {
            VolumeSync.Serve(path, Console.Out);
            Environment.Exit(0);
        }
    }
}
