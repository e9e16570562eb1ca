using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Cri;
using Trireme.Primitives;

namespace Trireme.Kubelet.NodeStatus;

/// <summary>Asks the runtime how it is: often until it is ready, then every few seconds.</summary>
/// <remarks>
/// A runtime that does not answer is down only after a while: it may just be restarted, and a node that is not ready loses its pods' endpoints. What
/// the runtime itself says counts at once.
/// </remarks>
internal sealed class RuntimeMonitor(ICri cri, TimeProvider time, ILogger<RuntimeMonitor> logger)
{
    private static readonly TimeSpan s_readyPeriod = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_unreadyPeriod = TimeSpan.FromMilliseconds(500);

    /// <summary>How long a runtime may be silent; upstream's maxWaitForContainerRuntime.</summary>
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(30);

    private volatile string? _runtimeProblem = "container runtime status check may not have completed yet";
    private volatile string? _networkProblem = "container runtime status check may not have completed yet";

    private volatile bool _hasChecked;
    private bool _hasSandboxImage;

    /// <inheritdoc cref="KubeletOptions.SandboxImage"/>
    public string? SandboxImage { get; init; }

    /// <summary>Whether the runtime is known to have the pause image, without which no sandbox starts.</summary>
    public bool HasSandboxImage => _hasSandboxImage || SandboxImage is null;

    /// <summary>Whether the node is short of CPU.</summary>
    public Func<bool> IsStarved { get; init; } = () => false;

    /// <summary>Called when readiness changed.</summary>
    public Action? Changed { get; set; }

    /// <summary>Name and version, <c>containerd://1.6.20</c>; empty until known.</summary>
    public string Version { get; private set; } = "";

    /// <summary>In which ways it runs containers, and what each can do; null when it does not tell.</summary>
    public List<NodeRuntimeHandler>? Handlers { get; private set; }

    /// <summary>What it can do in each way; null when it does not tell.</summary>
    public NodeFeatures? Features { get; private set; }

    /// <summary>Whether the runtime has answered, or has been silent for longer than its restart explains.</summary>
    public bool HasChecked => _hasChecked;

    /// <summary>Why no container can run; null when they can.</summary>
    public string? RuntimeProblem => _runtimeProblem;

    /// <summary>Why pods get no network; null when they do.</summary>
    public string? NetworkProblem => _networkProblem;

    /// <summary>Whether the runtime has not answered for longer than a restart or a boot explains.</summary>
    public bool IsSilent { get; private set; }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        long? answered = null;
        var started = time.GetTimestamp();
        while (!cancellationToken.IsCancellationRequested)
        {
            var silent = false;
            var before = (_runtimeProblem, _networkProblem);
            try
            {
                await CheckAsync(cancellationToken);
                answered = time.GetTimestamp();
                IsSilent = false;
            }
            catch (CriException e)
            {
                silent = true;
                var timeout = e.IsDeadlineExceeded && IsStarved() ? CpuStarvation.MaxExcuse : s_patience;
                if (answered is not { } last || time.GetElapsedTime(last) >= timeout)
                {
                    _runtimeProblem = $"container runtime is down: {e.Message}";
                    IsSilent = answered is not null || time.GetElapsedTime(started) >= 2 * s_patience;
                }
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                return;
            }

            _hasChecked |= !silent || time.GetElapsedTime(started) >= s_patience;
            if (before != (_runtimeProblem, _networkProblem))
            {
                logger.LogInformation("Container runtime: {Runtime}; network: {Network}", _runtimeProblem ?? "ready", _networkProblem ?? "ready");
                Changed?.Invoke();
            }

            var ready = !silent && _runtimeProblem is null && _networkProblem is null;
            await Task.Delay(ready ? Polling.Align(s_readyPeriod) : s_unreadyPeriod, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task CheckAsync(CancellationToken cancellationToken)
    {
        if (Version.Length == 0)
        {
            var version = await cri.VersionAsync(cancellationToken);
            Version = $"{version.RuntimeName}://{version.RuntimeVersion.TrimStart('v')}";
        }

        var status = await cri.StatusAsync(cancellationToken);
        _hasSandboxImage = HasSandboxImage || await cri.ImageStatusAsync(SandboxImage!, cancellationToken) is not null;
        _runtimeProblem = Problem(status.Status, "RuntimeReady") ?? (_hasSandboxImage ? null : $"the pause image {SandboxImage} has not been imported yet");
        _networkProblem = Problem(status.Status, "NetworkReady");
        Handlers = status.RuntimeHandlers.Count == 0 ? null :
        [
            .. status.RuntimeHandlers.OrderBy(h => h.Name, StringComparer.Ordinal).Select(h => new NodeRuntimeHandler
            {
                Name = h.Name,
                Features = new NodeRuntimeHandlerFeatures { RecursiveReadOnlyMounts = h.Features?.RecursiveReadOnlyMounts ?? false, UserNamespaces = h.Features?.UserNamespaces ?? false },
            }),
        ];
        Features = status.Features is { } features ? new NodeFeatures { SupplementalGroupsPolicy = features.SupplementalGroupsPolicy } : null;
    }

    private static string? Problem(Cri.V1.RuntimeStatus? status, string type) =>
        status?.Conditions.FirstOrDefault(c => c.Type == type) is { } condition
            ? condition.Status ? null : $"{type}=false reason:{condition.Reason} message:{condition.Message}"
            : $"{type} is not reported";
}
