using System.Text.Json;
using Trireme.Cluster.Diagnostics;
using Trireme.Cluster.Notifications;
using Trireme.Cluster.Supervision.Control;
using Trireme.Cluster.Supervision.HostSystem;
using Trireme.Cluster.Supervision.Processes;

namespace Trireme.Cluster.Supervision.Monitoring;

/// <summary>Opens this machine's logs and report, for the supervisor and for commands.</summary>
public static class LocalDiagnostics
{
    public static MachineLogs Logs(MachineDirectory directory, string machine, TimeProvider time) =>
        new(directory, machine, new SystemService(directory) is { IsInstalled: true } unit ? unit.Name : null, time);

    /// <summary>Null if the component is not one of this machine's.</summary>
    internal static bool? IsRunning(SupervisorResponse state, string component) =>
        state.Components.FirstOrDefault(status => status.Name == component) switch
        {
            null when component == "supervisor" => true,
            null => null,
            var status => status.State == ComponentStatus.Running,
        };

    internal static async Task<MachineReport> ReportAsync(
        MachineDirectory directory,
        string machine,
        ReportRequest request,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        var collector = new MachineCollector(directory, Logs(directory, machine, time), time) { AddLiveState = Add };
        return await collector.CollectAsync(request, cancellationToken);

        void Add(ReportBuilder parts)
        {
            parts.Add("notifications.json", () => NotifierState.Load(directory)?.ToJson() ?? "");
            parts.Add("components.json", async stop =>
                JsonSerializer.Serialize(await ListAsync(stop), SupervisorJson.Default.SupervisorResponse)
            );
            parts.Add("metrics/supervisor.txt", stop => MetricsAsync("supervisor", stop));
            parts.Add("metrics/etcd.txt", stop => MetricsAsync(MachineComponents.Etcd, stop));
        }

        Task<SupervisorResponse> ListAsync(CancellationToken stop) =>
            new SupervisorClient(directory).SendAsync(new SupervisorRequest("list"), stop);

        async Task<string> MetricsAsync(string component, CancellationToken stop)
        {
            // Without a supervisor, whatever listens on these ports may belong to somebody else.
            var state = await ListAsync(stop);
            using var machines = new MachineClient(directory, time);
            using var relay = new MetricsRelay(name => IsRunning(state, name), () => [], machines, time);
            var lines = (await relay.ReadAsync(component, stop) ?? "").Split('\n');
            return string.Join('\n', lines.Where(line => !line.StartsWith("grpc_", StringComparison.Ordinal)));
        }
    }
}
