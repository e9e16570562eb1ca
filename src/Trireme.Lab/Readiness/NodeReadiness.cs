using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Client;
using Trireme.Cluster;
using Trireme.Primitives;

namespace Trireme.Lab.Readiness;

/// <summary>Waits until every machine of a lab is a Ready node.</summary>
/// <param name="client">The API.</param>
/// <param name="lab">The lab.</param>
/// <param name="revived">Machines that were off or halted: what the API says of their nodes may be of before, until they renew their leases.</param>
/// <param name="time">Clock.</param>
/// <param name="start">When the command began, as a timestamp of <paramref name="time"/>.</param>
/// <param name="progress">Is told of every node that is Ready.</param>
public sealed class NodeReadiness(
    IApiClient client, LabSpec lab, IReadOnlyCollection<string> revived, TimeProvider time, long start, Action<LabProgress> progress)
{
    /// <summary>Longest time that a lab may take: far beyond what it takes, so that reaching it means a fault.</summary>
    private static readonly TimeSpan s_patience = TimeSpan.FromMinutes(3);

    private readonly Dictionary<string, List<string>> _podRanges = new(StringComparer.Ordinal);

    /// <summary>The parts that nodes are not expected to have.</summary>
    public BuiltIn Disabled { get; init; }

    /// <summary>The joins that are under way. They have timeouts of their own, and this one starts after them.</summary>
    public Task Joining { get; init; } = Task.CompletedTask;

    /// <summary>Node name and pod range of the nodes that are Ready.</summary>
    public IEnumerable<(string Machine, string PodRange)> PodRanges => _podRanges.SelectMany(p => p.Value.Select(range => (p.Key, range)));

    /// <summary>Completes when all are Ready.</summary>
    /// <returns>When each was first seen Ready, since the command began.</returns>
    /// <exception cref="LabException">Some are not, after a long time; the message says what each node says of itself.</exception>
    public async Task<IReadOnlyDictionary<string, TimeSpan>> WaitAsync(CancellationToken cancellationToken)
    {
        var readyAfter = new Dictionary<string, TimeSpan>(StringComparer.Ordinal);
        var last = "the API server has not responded yet";
        var began = time.GetUtcNow() - time.GetElapsedTime(start);
        var waitingSince = time.GetTimestamp();
        while (true)
        {
            try
            {
                var nodes = await client.ListAsync<Node>(null, null, cancellationToken);
                var renewed = revived.Count > 0
                    ? (await client.ListAsync<Lease>("kube-node-lease", null, cancellationToken)).Items.Where(l => l.Spec?.RenewTime > began).Select(l => l.Metadata.Name!).ToHashSet()
                    : [];
                foreach (var node in nodes.Items.Where(n => IsReady(n) && lab.Nodes.Any(m => m.Name == n.Metadata.Name) && (!revived.Contains(n.Metadata.Name!) || renewed.Contains(n.Metadata.Name!))))
                {
                    _podRanges[node.Metadata.Name!] = node.Spec!.PodCIDRs ?? [node.Spec.PodCIDR!];
                    if (readyAfter.TryAdd(node.Metadata.Name!, time.GetElapsedTime(start)))
                    {
                        progress(new LabProgress(node.Metadata.Name!, node.IsReady() ? "node is Ready" : "node is waiting for a pod network", time.GetElapsedTime(start)));
                    }
                }

                if (lab.Nodes.All(m => readyAfter.ContainsKey(m.Name)))
                {
                    return readyAfter;
                }

                last = string.Join("; ", lab.Nodes.Where(m => !readyAfter.ContainsKey(m.Name)).Select(m => Explain(m, nodes.Items)));
            }
            catch (Exception e) when (e is ApiException or ApiUnavailableException)
            {
                last = e.Message;
            }

            if (!Joining.IsCompleted)
            {
                waitingSince = time.GetTimestamp();
            }

            if (time.GetElapsedTime(waitingSince) > s_patience)
            {
                throw new LabException($"not every node is Ready after {s_patience.TotalMinutes:0} minutes: {last}; logs are in each machine's data/logs");
            }

            await Task.Delay(Polling.PauseAfter(time.GetElapsedTime(start)), time, cancellationToken);
        }
    }

    private bool IsReady(Node node) =>
        node.Spec?.PodCIDR is { Length: > 0 } && node.IsReadyWithout(Disabled);

    private static string Explain(LabMachine machine, List<Node> nodes)
    {
        var node = nodes.FirstOrDefault(n => n.Metadata.Name == machine.Name);
        return node is null
            ? $"{machine.Name} has not registered"
            : $"{machine.Name}: {node.Status?.Conditions?.FirstOrDefault(c => c.Type == "Ready")?.Message ?? "no Ready condition yet"}";
    }
}
