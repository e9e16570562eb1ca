using Microsoft.Extensions.Logging;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Supervision.Networking;

/// <summary>Moves a node's pods after the built-in pod network was switched off or on.</summary>
internal sealed class PodNetworkChange(MachineDirectory directory, string ctr, TimeProvider time, ILogger logger)
{
    private const string CniResults = "/var/lib/cni/results";
    private const string OwnConfig = "10-trireme.conflist";

    private static readonly TimeSpan s_proxyTimeout = TimeSpan.FromMinutes(1);

    /// <summary>Exists while the pods are on another network, so that an interrupted move is finished later.</summary>
    private string Marker => Path.Combine(directory.Cni, "other-network");

    /// <param name="isBuiltIn">Whether pods belong on the built-in network.</param>
    /// <param name="wasSwitched">Moves them in any case: a switch that was undone has also removed their bridge.</param>
    /// <param name="cancellationToken">Interrupts the move.</param>
    /// <exception cref="PhaseException">The proxy has not followed the setting, so no pod was touched.</exception>
    public async Task RunAsync(bool isBuiltIn, bool wasSwitched, CancellationToken cancellationToken)
    {
        var wasBuiltIn = !File.Exists(Marker);
        if (wasBuiltIn == isBuiltIn && !wasSwitched)
        {
            return;
        }

        var started = time.GetTimestamp();
        while (File.Exists(Path.Combine(directory.CniConfig, OwnConfig)) != isBuiltIn)
        {
            if (time.GetElapsedTime(started) > s_proxyTimeout)
            {
                throw new PhaseException(
                    $"the proxy has not switched the pod network (see {directory.LogOf("proxy")})"
                );
            }

            await Task.Delay(TimeSpan.FromMilliseconds(200), time, cancellationToken);
        }

        if (isBuiltIn && !wasBuiltIn)
        {
            SetOtherNetworksAside();
        }

        await RestartSandboxesAsync(cancellationToken);
        if (isBuiltIn)
        {
            File.Delete(Marker);
        }
        else
        {
            PrivateFile.Write(Marker, "", durable: true);
        }
    }

    /// <summary>The runtime takes the first configuration by name, and uninstalled networks leave theirs.</summary>
    private void SetOtherNetworksAside()
    {
        var aside = Path.Combine(directory.Former, "cni");
        foreach (var file in new DirectoryInfo(directory.CniConfig).GetFiles())
        {
            if (file is { Extension: ".conf" or ".conflist" or ".json", Name: not OwnConfig })
            {
                logger.LogInformation("Moving the CNI configuration {File} to {Directory}", file.Name, aside);
                PrivateFile.CreateDirectory(aside);
                file.MoveTo(Path.Combine(aside, file.Name), overwrite: true);
            }
        }
    }

    /// <summary>Stops the sandboxes that have a network. The kubelet recreates them on the new one.</summary>
    private async Task RestartSandboxesAsync(CancellationToken cancellationToken)
    {
        var tasks = new DirectoryInfo(Path.Combine(directory.ContainerdState, "io.containerd.runtime.v2.task/k8s.io"));
        if (!tasks.Exists || !Directory.Exists(CniResults))
        {
            return;
        }

        var attached = tasks
            .GetDirectories()
            .Where(task => Directory.GetFiles(CniResults, $"*-{task.Name}-*").Length > 0);
        foreach (var id in attached.Select(task => task.Name))
        {
            string[] arguments = ["-a", directory.ContainerdSocket, "-n", "k8s.io", "tasks", "kill", "-s", "9", id];
            var result = await new ChildProcess(ctr, arguments, TimeSpan.FromSeconds(30)).RunAsync(cancellationToken);
            if (!result.Succeeded)
            {
                logger.LogWarning("Sandbox {Id} may still be on the previous pod network: {Reason}", id, result.Error);
            }
        }
    }
}
