using Trireme.Kubelet.Cri.V1;

namespace Trireme.Kubelet.Cri;

/// <summary>A container and the sandbox in which it was made.</summary>
public sealed record RuntimeContainer(string SandboxId, ContainerStatus Status)
{
    public string Id => Status.Id;

    public string Name => Status.Metadata?.Name ?? "";

    public bool IsRunning => Status.State == ContainerState.ContainerRunning;

    public bool HasExited => Status.State == ContainerState.ContainerExited;

    /// <summary>How often the container of this name had been restarted when this one was made.</summary>
    public int RestartCount => (int)(Status.Metadata?.Attempt ?? 0);

    /// <summary>Orders the containers of one name. The date alone would not: a machine may boot with its clock behind.</summary>
    public (int Attempt, long CreatedAt) Order => (RestartCount, Status.CreatedAt);

    public DateTimeOffset StartedAt => CriTime.FromNanoseconds(Status.StartedAt);

    public DateTimeOffset FinishedAt => CriTime.FromNanoseconds(Status.FinishedAt);

    /// <summary>Hash of the spec from which the container was made; empty when the label is missing.</summary>
    public string Hash => Status.Annotations.TryGetValue(RuntimeLabels.ContainerHash, out var hash) ? hash : "";
}

/// <summary>What the runtime says of one pod at one moment.</summary>
/// <param name="Uid">Uid of the pod.</param>
/// <param name="Sandboxes">Newest first.</param>
/// <param name="Containers">Newest first for each name, those of earlier sandboxes included.</param>
internal sealed record PodRuntimeStatus(
    string Uid, IReadOnlyList<PodSandboxStatus> Sandboxes, IReadOnlyList<RuntimeContainer> Containers)
{
    /// <summary>The sandbox in which the pod lives or lived last.</summary>
    public PodSandboxStatus? Sandbox => Sandboxes.Count > 0 ? Sandboxes[0] : null;

    public bool SandboxReady => Sandbox?.State == PodSandboxState.SandboxReady;

    public bool HasRunningContainers => Containers.Any(c => c.IsRunning);

    /// <summary>Addresses of the ready sandbox; none for a pod in the host's network.</summary>
    public IReadOnlyList<string> IPs
    {
        get
        {
            if (!SandboxReady || Sandbox!.Network is not { Ip.Length: > 0 } network)
            {
                return [];
            }

            return [network.Ip, .. network.AdditionalIps.Select(ip => ip.Ip)];
        }
    }

    /// <summary>A pod's addresses with that of its node's first family in front, which is the cluster's: runtimes begin with IPv4 in any case.</summary>
    public static IReadOnlyList<string> InOrderOf(IReadOnlyList<string> ips, string? hostIP) =>
        ips.Count < 2 || hostIP is null ? ips : [.. ips.OrderBy(ip => ip.Contains(':', StringComparison.Ordinal) != hostIP.Contains(':', StringComparison.Ordinal))];

    /// <summary>The newest container of that name in any sandbox: restart counts and the last state go on from it.</summary>
    public RuntimeContainer? Latest(string name) => Containers.FirstOrDefault(c => c.Name == name);

    /// <summary>The newest container of that name in the current sandbox.</summary>
    public RuntimeContainer? Active(string name) =>
        Sandbox is { } sandbox ? Containers.FirstOrDefault(c => c.Name == name && c.SandboxId == sandbox.Id) : null;

    /// <summary>The newest exited container of that name other than <paramref name="than"/>.</summary>
    public RuntimeContainer? Previous(RuntimeContainer than) =>
        Containers.FirstOrDefault(c => c.Name == than.Name && c.Id != than.Id && c.HasExited && c.Order.CompareTo(than.Order) <= 0);

    /// <summary>Asks the runtime for everything that carries the pod's uid.</summary>
    public static async Task<PodRuntimeStatus> ReadAsync(ICri cri, string uid, CancellationToken cancellationToken)
    {
        var sandboxFilter = new PodSandboxFilter { LabelSelector = { [RuntimeLabels.PodUid] = uid } };
        var containerFilter = new ContainerFilter { LabelSelector = { [RuntimeLabels.PodUid] = uid } };
        var sandboxList = cri.ListPodSandboxAsync(sandboxFilter, cancellationToken);
        var containerList = cri.ListContainersAsync(containerFilter, cancellationToken);
        var sandboxes = await Task.WhenAll((await sandboxList).Select(s => cri.PodSandboxStatusAsync(s.Id, cancellationToken)));
        var containers = await Task.WhenAll((await containerList).Select(async c =>
            await cri.ContainerStatusAsync(c.Id, cancellationToken) is { } status ? new RuntimeContainer(c.PodSandboxId, status) : null));
        return new PodRuntimeStatus(
            uid,
            [.. sandboxes.OfType<PodSandboxStatus>().OrderByDescending(s => (s.Metadata?.Attempt ?? 0, s.CreatedAt))],
            [.. containers.OfType<RuntimeContainer>().OrderByDescending(c => c.Order)]);
    }
}
