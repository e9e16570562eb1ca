using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Cri.V1;

namespace Trireme.Kubelet.HealthChecks;

/// <summary>Starts and removes a pod that depends on nothing from a user. The API never sees it.</summary>
/// <param name="cri">The runtime.</param>
/// <param name="cgroup">The parent of its cgroups.</param>
/// <param name="image">The pause image; without it, only a sandbox is started.</param>
internal sealed class TestPod(ICri cri, string cgroup, string? image)
{
    private const string Name = "trireme-runtime-check";

    /// <summary>The UID of the running test. What earlier ones left behind is removed as an orphaned pod.</summary>
    public string? Uid { get; private set; }

    /// <exception cref="CriException">It did not start.</exception>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var uid = Guid.NewGuid().ToString();
        Uid = uid;

        // CNI plugins refuse a pod that they cannot find in the API.
        var namespaces = new NamespaceOption { Network = NamespaceMode.Node, Pid = NamespaceMode.Container };
        var sandbox = new PodSandboxConfig
        {
            Metadata = new()
            {
                Name = Name,
                Namespace = "kube-system",
                Uid = uid,
            },
            Labels = { [RuntimeLabels.PodUid] = uid },
            Linux = new()
            {
                CgroupParent = cgroup,
                SecurityContext = new() { NamespaceOptions = namespaces },
            },
        };
        string? id = null;
        try
        {
            id = await cri.RunPodSandboxAsync(sandbox, "", cancellationToken);
            if (image is not null)
            {
                var config = new ContainerConfig
                {
                    Metadata = new() { Name = Name },
                    Image = new() { Image = image },
                    Labels = { [RuntimeLabels.PodUid] = uid },
                    Linux = new() { SecurityContext = new() { NamespaceOptions = namespaces } },
                };
                var container = await cri.CreateContainerAsync(id, config, sandbox, cancellationToken);

                // The runtime cannot remove a container whose start was cancelled.
                await cri.StartContainerAsync(container, CancellationToken.None);
            }
        }
        finally
        {
            if (id is not null)
            {
                await cri.RemovePodSandboxAsync(id, cancellationToken)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            Uid = null;
        }
    }
}
