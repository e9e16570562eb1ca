using Trireme.Api;
using Trireme.Cluster;

namespace Trireme.Lab.Simulation;

/// <summary>A lab without machines: one control plane in a process of the user's own, and node agents that only say that pods run.</summary>
/// <remarks>For hosts without root or containerd. Everything but containers, networks and the loss of machines is real.</remarks>
public sealed class SimulatedLab(LabStore store, LabSpec lab, string program)
{
    private string Data => Path.Combine(store.FolderOf(lab.Name), "server");

    private BackgroundProgram Server => new(
        store.FolderOf(lab.Name),
        "server",
        program,
        ["server", "--data-dir", Data, "--bind-address", lab.ApiAddress, "--secure-port", $"{Ports.ApiServer}", "--cluster-cidr", lab.PodCidr, .. ForCrowd]);

    // They renew their Leases as seldom as Kubernetes' nodes do, and get the time that those had.
    private string[] ForCrowd => lab.Crowd is null ? [] : ["--node-monitor-grace-period", "40s"];

    private BackgroundProgram Nodes => new(
        store.FolderOf(lab.Name),
        "nodes",
        program,
        [
            "hollow-kubelet", "--kubeconfig", Path.Combine(Data, "admin.conf"), .. lab.Machines.SelectMany(m => new[] { "--node", $"{m.Name}={m.Zone}" }),
            .. lab.Crowd is var (nodes, zones) ? ["--nodes", $"{nodes}", "--zones", $"{zones}"] : Array.Empty<string>(),
        ]);

    /// <summary>Whether the program runs that stands for a machine: the one server is the control plane of all, the other the node agents of all.</summary>
    public bool IsOn(LabMachine machine) => (machine.Server ? Server : Nodes).Process is not null;

    /// <summary>Starts what does not run, and returns when the API has its kubeconfig.</summary>
    /// <exception cref="LabException">The server ended; the message holds its last words.</exception>
    public async Task StartAsync(TimeProvider time, CancellationToken cancellationToken)
    {
        var admin = Path.Combine(Data, "admin.conf");
        if (Server.Process is null && File.Exists(admin))
        {
            // That of an earlier run would say that the server listens when it has ended again.
            File.Delete(admin);
        }

        await Server.StartAsync(cancellationToken);
        for (var seen = time.GetTimestamp(); !File.Exists(admin);)
        {
            // A process that is just turning into another program has no command line to be known by.
            seen = Server.Process is null ? seen : time.GetTimestamp();
            if (time.GetElapsedTime(seen) > TimeSpan.FromSeconds(2) && Server.Process is null)
            {
                throw new LabException($"the server did not start: {Server.LastWords}");
            }

            await Task.Delay(TimeSpan.FromMilliseconds(20), time, cancellationToken);
        }

        PrivateFile.Write(store.KubeconfigOf(lab.Name), await File.ReadAllBytesAsync(admin, cancellationToken));
        await Nodes.StartAsync(cancellationToken);
    }

    /// <summary>Ends both programs.</summary>
    public async Task StopAsync(CancellationToken cancellationToken)
    {
        await Nodes.StopAsync(cancellationToken);
        await Server.StopAsync(cancellationToken);
    }
}
