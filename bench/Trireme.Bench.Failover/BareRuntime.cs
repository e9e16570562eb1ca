using System.Diagnostics;
using Trireme.Cluster;
using Trireme.Cluster.Images;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Cri.V1;
using Trireme.Lab;

namespace Trireme.Bench.Failover;

/// <summary>Starts pods on the machines' containerd without Kubernetes, as the floor of a failover.</summary>
internal sealed class BareRuntime(BenchLab lab)
{
    /// <summary>The seconds until so many web servers, spread over the machines, have started. They are removed again.</summary>
    public async Task<double> TimeAsync(List<LabMachine> machines, int count, CancellationToken cancellationToken)
    {
        var runtimes = machines.ConvertAll(machine => new CriClient(
            new MachineDirectory(lab.DataOf(machine)).ContainerdSocket,
            TimeProvider.System
        ));
        try
        {
            var stopwatch = Stopwatch.StartNew();
            var sandboxes = await Task.WhenAll(
                Enumerable
                    .Range(0, count)
                    .Select(index => StartAsync(RuntimeOf(index), $"bare-{index}", cancellationToken))
            );
            var seconds = stopwatch.Elapsed.TotalSeconds;
            await Task.WhenAll(
                sandboxes.Select((sandbox, index) => RuntimeOf(index).RemovePodSandboxAsync(sandbox, cancellationToken))
            );
            return seconds;
        }
        finally
        {
            runtimes.ForEach(runtime => runtime.Dispose());
        }

        CriClient RuntimeOf(int index) => runtimes[index % runtimes.Count];
    }

    // Without a pod's labels, the kubelet leaves it alone.
    private static async Task<string> StartAsync(CriClient runtime, string name, CancellationToken cancellationToken)
    {
        var pod = new PodSandboxConfig
        {
            Metadata = new()
            {
                Name = name,
                Namespace = "bare",
                Uid = name,
            },
            Hostname = name,
            Linux = new() { CgroupParent = "/bare" },
        };
        var container = new ContainerConfig
        {
            Metadata = new() { Name = "web" },
            Image = new() { Image = TriremeImages.TriremeReference },
            Args = { "demo" },
        };
        var sandbox = await runtime.RunPodSandboxAsync(pod, "", cancellationToken);
        await runtime.StartContainerAsync(
            await runtime.CreateContainerAsync(sandbox, container, pod, cancellationToken),
            cancellationToken
        );
        return sandbox;
    }
}
