using System.Text;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Chaos.Evidence;
using Trireme.Chaos.Faults.Situations;
using Trireme.Client;
using Trireme.Cluster.Members;
using Trireme.Lab.Machines;

namespace Trireme.Chaos.Matrix;

/// <summary>Waits between cells until the cluster has undone all its responses.</summary>
internal sealed class LabRecovery(SituationContext context, AlertInbox alerts, Action<string> say)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_progressInterval = TimeSpan.FromSeconds(30);

    /// <summary>Returns what is left after the timeout; null if nothing is.</summary>
    public async Task<string?> AwaitAsync(TimeSpan timeout, CancellationToken stop)
    {
        var start = context.Time.GetTimestamp();
        var nextProgress = s_progressInterval;
        while (true)
        {
            var left = "";
            var error = await Attempt.OfAsync(async () => left = string.Join("; ", await FindLeftoversAsync(stop)));
            stop.ThrowIfCancellationRequested();
            if (error is null && left.Length == 0)
            {
                return null;
            }

            var elapsed = context.Time.GetElapsedTime(start);
            if (elapsed >= timeout)
            {
                return error ?? left;
            }

            if (elapsed >= nextProgress)
            {
                nextProgress += s_progressInterval;
                say($"  waiting: {error ?? left}");
            }

            await Task.Delay(s_interval, context.Time, stop);
        }
    }

    /// <summary>Ends the back-off of a crashed OSD, as an operator does after repairing its disk.</summary>
    public async Task StartOsdsAsync(string name, CancellationToken stop)
    {
        var machine = context.Lab.Machine(name);
        foreach (
            var osd in machine.Components().Where(c => c.Name.StartsWith(PartFaults.Osd, StringComparison.Ordinal))
        )
        {
            await machine.SignalAsync(osd.Name, ComponentSignal.Start, stop);
        }
    }

    /// <summary>Keeps the back-off after one cell's evacuation from delaying the next.</summary>
    public Task ForgetEvacuationsAsync(CancellationToken stop)
    {
        var json = $$"""{ "metadata": { "annotations": { "{{NodeEvacuation.Annotation}}": null } } }""";
        var patch = Patch.Merge(Encoding.UTF8.GetBytes(json));
        return Task.WhenAll(
            context.Nodes.Select(node => context.Client.PatchAsync<Node>(null, node, patch, null, stop))
        );
    }

    /// <summary>Keeps each cell from doubling the suspension of an OSD in the next, past the time allowed.</summary>
    public Task ForgetSuspensionsAsync(CancellationToken stop) =>
        context.RetryAsync(
            "earlier suspensions of OSDs are forgotten",
            async () =>
            {
                var dump = await context.CephAsync($"config-key dump {SuspensionRecords.KeyPrefix}", stop);
                foreach (var key in SuspensionRecords.EndedKeys(dump))
                {
                    await context.CephAsync("config-key rm \"$2\"", stop, key);
                }
            },
            stop
        );

    private async Task<List<string>> FindLeftoversAsync(CancellationToken stop)
    {
        var nodes = await context.Client.Confirmed().ListAsync<Node>(null, null, stop);
        var status = await context.StatusAsync(stop);
        List<string> left =
        [
            .. nodes.Items.SelectMany(node => SignalLog.Of(node, 0)).Select(signal => signal.Text),
            .. alerts.Firing.Select(name => $"{name} is firing"),
            .. status.Members.Where(m => !m.Healthy).Select(m => $"etcd member {m.Name} is not healthy"),
            .. status.ApiServers.Where(s => !s.Ready).Select(s => $"API server {s.Address} is not ready"),
            .. from machine in context.Nodes
            from component in context.Lab.Machine(machine).Components()
            let mayMove = component.Name is "ceph-mgr" or "ceph-mds"
            where component.State != "running" && !mayMove
            select $"{component.Name} on {machine} is {component.State}",
        ];
        if (status.Storage?.State != StorageState.Healthy)
        {
            left.Add($"storage is {status.Storage?.Summary ?? "unknown"}");
        }

        return left;
    }
}
