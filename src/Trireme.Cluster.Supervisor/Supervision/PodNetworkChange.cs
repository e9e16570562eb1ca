using Microsoft.Extensions.Logging;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Supervision;

/// <summary>Moves a node's pods after the built-in pod network was switched off or on.</summary>
internal sealed class PodNetworkChange(MachineDirectory directory, string ctr, ILogger logger)
{
    private const string CniResults = "/var/lib/cni/results";

    /// <summary>The runtime takes the first configuration by name, and uninstalled networks leave theirs.</summary>
    public void SetOtherNetworksAside()
    {
        var aside = Path.Combine(directory.Former, "cni");
        foreach (var file in new DirectoryInfo(directory.CniConfig).GetFiles())
        {
            if (file is { Extension: ".conf" or ".conflist" or ".json", Name: not "10-trireme.conflist" })
            {
                logger.LogInformation("Moving the CNI configuration {File} to {Directory}", file.Name, aside);
                PrivateFile.CreateDirectory(aside);
                file.MoveTo(Path.Combine(aside, file.Name), overwrite: true);
            }
        }
    }

    /// <summary>Stops the sandboxes that have a network. The kubelet recreates them on the new one.</summary>
    public async Task RestartSandboxesAsync(CancellationToken cancellationToken)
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
