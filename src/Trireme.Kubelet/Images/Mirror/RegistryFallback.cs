using System.Collections.Concurrent;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Component.Metrics;
using Trireme.Kubelet.Cri;
using Trireme.Primitives;

namespace Trireme.Kubelet.Images.Mirror;

/// <summary>What a pod needs pulled.</summary>
internal sealed record PullRequest(
    Pod Pod,
    ImageReference Name,
    IReadOnlyList<PullCredential> Credentials,
    Cri.V1.PodSandboxConfig Sandbox
)
{
    public bool IsTiedToRevision => PodRevision.Of(Pod, Name.ToString()) != PodRevision.Any;
}

/// <summary>Pulls from the registry, and from other nodes only if the registry fails or stays silent.</summary>
internal sealed class RegistryFallback(
    CopyFinder finder,
    PeerPuller puller,
    OwnRecords own,
    PullProgress progress,
    IEventRecorder events,
    CounterFamily pulls,
    TimeSpan registryTimeout,
    TimeProvider time
)
{
    // When each registry last stayed silent for the whole timeout.
    private readonly ConcurrentDictionary<string, long> _silentAt = new(StringComparer.Ordinal);

    /// <summary>Gets the image. Calls <c>releaseSlot</c> if a rollout has to wait for a silent registry.</summary>
    /// <exception cref="CriException">The registry's error, if no copy can be used.</exception>
    public async Task<Cri.V1.Image> PullAsync(
        PullRequest request,
        Func<CancellationToken, Task<Cri.V1.Image>> pullFromRegistry,
        Action releaseSlot,
        CancellationToken cancellationToken
    )
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);

        // Only a few pulls run at once. If each waited in full, the last pods of a lost node would start much later.
        var wasSilent =
            _silentAt.TryGetValue(request.Name.Registry, out var at) && time.GetElapsedTime(at) < 3 * registryTimeout;
        var began = time.GetUtcNow();
        var registry = pullFromRegistry(stop.Token);
        try
        {
            await Task.WhenAny(
                registry,
                Task.Delay(wasSilent ? registryTimeout / 6 : registryTimeout, time, stop.Token)
            );
            if (!registry.IsCompleted && await IsUnavailableAsync())
            {
                // The registry's pull goes on, and its answer still wins if it comes before the copy.
                var copying = TryPeersAsync(request, stop.Token);
                await Task.WhenAny(registry, copying);
                if (await IsUnavailableAsync() && await copying is { } early && await IsUnavailableAsync())
                {
                    if (!wasSilent)
                    {
                        _silentAt[request.Name.Registry] = time.GetTimestamp();
                    }

                    return Use(request, early);
                }

                if (request.IsTiedToRevision && await IsUnavailableAsync())
                {
                    // The replacements of lost pods must not queue behind it.
                    releaseSlot();
                }
            }

            await Task.WhenAny(registry);
            return await IsUnavailableAsync() && await TryPeersAsync(request, stop.Token) is { } copy
                ? Use(request, copy)
                : await registry;
        }
        finally
        {
            await stop.CancelAsync();
        }

        async Task<bool> IsUnavailableAsync() =>
            registry.IsCompleted
                ? registry.Exception?.InnerException is CriException error && RegistryErrors.IsOutage(error)
                : await progress.IsSilentAsync(
                    request.Name.Registry,
                    request.Name.Repository,
                    began,
                    cancellationToken
                );
    }

    private Cri.V1.Image Use(PullRequest request, Pulled copy)
    {
        var (record, peer) = copy.Source;
        own.Repeat(request.Pod, record);
        pulls.With("success").Increment();
        var origin = peer is null ? "this node" : $"node {peer.Name}";
        events.Event(
            request.Pod,
            "Warning",
            "PulledFromMirror",
            $"Registry {request.Name.Registry} is unavailable: using {record.Digest} from {origin} "
                + $"for image \"{record.Image}\""
        );
        return copy.Image;
    }

    private async Task<Pulled?> TryPeersAsync(PullRequest request, CancellationToken cancellationToken)
    {
        string? error = null;
        try
        {
            foreach (
                var source in await finder.FindAsync(request.Pod, request.Name, request.Credentials, cancellationToken)
            )
            {
                try
                {
                    return new Pulled(
                        source,
                        await puller.PullAsync(source, request.Name, request.Sandbox, cancellationToken)
                    );
                }
                catch (Exception e) when (ExpectedFailure.Is(e))
                {
                    error = e.Message;
                }
            }
        }
        catch (IOException e)
        {
            error = e.Message;
        }

        // A miss says nothing about other workloads: a pod must not learn whether another tenant's image exists.
        pulls.With(error is null ? "miss" : "error").Increment();
        if (error is not null)
        {
            events.Event(
                request.Pod,
                "Warning",
                "MirrorPullFailed",
                $"Failed to pull image \"{request.Name}\" from other nodes: {error}"
            );
        }
        else if (request.IsTiedToRevision)
        {
            events.Event(
                request.Pod,
                "Warning",
                "WaitingForRegistry",
                $"Waiting for registry {request.Name.Registry}: the pull policy of \"{request.Name}\" is Always, "
                    + "and no node has a copy from this revision of the workload"
            );
        }

        return null;
    }

    private sealed record Pulled(ImageSource Source, Cri.V1.Image Image);
}
