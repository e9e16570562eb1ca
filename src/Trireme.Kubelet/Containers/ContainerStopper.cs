using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Kubelet.Cri;

namespace Trireme.Kubelet.Containers;

/// <summary>Stops containers with their hooks, alone or as a pod.</summary>
internal sealed class ContainerStopper(ICri cri, LifecycleHooks hooks, IEventRecorder events, TimeProvider time, ILogger logger)
{
    /// <summary>A hook that used up the grace leaves the container this long for its SIGTERM.</summary>
    private static readonly TimeSpan s_minimumGrace = TimeSpan.FromSeconds(2);

    /// <summary>Stops all containers of a pod: preStop hooks run at once, then sidecars wait for those that began after them (KEP-753).</summary>
    /// <param name="pod">The pod; one that only the runtime knows has a name and uid and no spec.</param>
    /// <param name="runtime">The pod at the runtime.</param>
    /// <param name="grace">Time for all of it together.</param>
    /// <param name="cancellationToken">Cancelled when the grace was shortened: call again with the new one.</param>
    public async Task StopAllAsync(Pod pod, PodRuntimeStatus runtime, TimeSpan grace, CancellationToken cancellationToken)
    {
        var sidecars = pod.InitContainers().Where(c => c.IsSidecar()).Select(c => c.Name!).ToList();
        var running = runtime.Containers.Where(c => c.IsRunning || c.Status.State == Cri.V1.ContainerState.ContainerUnknown).ToList();
        var stopping = running.Where(c => !sidecars.Contains(c.Name)).Select(c => StopOneAsync(c, Task.CompletedTask)).ToList();
        foreach (var sidecar in running.Where(c => sidecars.Contains(c.Name)).OrderByDescending(c => sidecars.IndexOf(c.Name)))
        {
            stopping.Add(StopOneAsync(sidecar, Task.WhenAll(stopping)));
        }

        await Task.WhenAll(stopping);

        Task StopOneAsync(RuntimeContainer container, Task turn) =>
            StopAsync(pod, SpecOf(pod, container), container, $"Stopping container {container.Name}", grace, turn, cancellationToken);
    }

    /// <summary>Stops one container.</summary>
    /// <param name="pod">Its pod.</param>
    /// <param name="spec">Its spec with its hooks; null to run none.</param>
    /// <param name="running">The container at the runtime.</param>
    /// <param name="message">Text of the event.</param>
    /// <param name="grace">Time for its hook, its turn and its own end together.</param>
    /// <param name="turn">What ends before its signal, whether well or not.</param>
    /// <param name="cancellationToken">Gives it up.</param>
    public async Task StopAsync(
        Pod pod, Container? spec, RuntimeContainer running, string message, TimeSpan grace, Task turn, CancellationToken cancellationToken)
    {
        events.Event(pod, "Normal", "Killing", message, $"spec.containers{{{running.Name}}}");
        var began = time.GetTimestamp();
        var waited = !turn.IsCompleted;
        if (spec?.Lifecycle?.PreStop is { } hook && running.IsRunning && grace > TimeSpan.Zero)
        {
            waited = true;
            await RunHookAsync(pod, spec, hook, running, grace, cancellationToken);
        }

        await turn.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // The runtime counts whole seconds, and a fraction must not cost the container one.
        var left = waited ? grace - TimeSpan.FromSeconds(Math.Floor(time.GetElapsedTime(began).TotalSeconds)) : grace;
        await cri.StopContainerAsync(running.Id, !waited || left > s_minimumGrace ? left : s_minimumGrace, cancellationToken);
    }

    private static Container? SpecOf(Pod pod, RuntimeContainer running) => pod.EveryContainer().FirstOrDefault(c => c.Name == running.Name);

    private async Task RunHookAsync(Pod pod, Container spec, LifecycleHandler hook, RuntimeContainer running, TimeSpan grace, CancellationToken cancellationToken)
    {
        using var deadline = new CancellationTokenSource(grace, time);
        using var limited = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, deadline.Token);
        try
        {
            if (await hooks.RunAsync(hook, spec, running.Id, pod.Status?.PodIP ?? "", limited.Token) is { } failure)
            {
                events.Event(pod, "Warning", "FailedPreStopHook", $"PreStopHook failed: {failure}", $"spec.containers{{{running.Name}}}");
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            logger.LogInformation("PreStop hook of container {Container} in pod {Pod} did not finish within the grace period", running.Name, pod.Describe());
        }
    }
}
