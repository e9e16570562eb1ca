using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;

namespace Trireme.Kubelet.Draining;

/// <summary>Holds a deleted pod's hooks and SIGTERM back until its Services send their traffic elsewhere.</summary>
/// <param name="client">Reads EndpointSlices.</param>
/// <param name="servicesIn">The Services of a namespace.</param>
/// <param name="namespaceOf">A Namespace, if it is known.</param>
/// <param name="trafficOf">Only called for a pod with a network of its own.</param>
/// <param name="time">The clock.</param>
internal sealed class ConnectionDrain(
    IApiClient client,
    Func<string, IEnumerable<Service>> servicesIn,
    Func<string, ObjectMeta?> namespaceOf,
    Func<Pod, IPodTraffic> trafficOf,
    TimeProvider time
)
{
    // The wait comes on top of the grace period. Whoever chooses a short one wants the pod gone soon.
    private const int ShareOfGrace = 3;

    private static readonly TimeSpan s_maxWait = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_quiet = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>Whether a pod has no time to spare, which also ends a wait that has begun.</summary>
    public Func<Pod, bool> IsUrgent { get; set; } = _ => false;

    /// <returns>How long it has waited.</returns>
    public async Task<TimeSpan> WaitAsync(Pod pod, TimeSpan grace, CancellationToken cancellationToken)
    {
        if (!IsWanted(pod) || ServicesOf(pod).Count == 0)
        {
            return TimeSpan.Zero;
        }

        var start = time.GetTimestamp();
        var limit = TimeSpan.FromTicks(Math.Min(grace.Ticks / ShareOfGrace, s_maxWait.Ticks));
        using var deadline = new CancellationTokenSource(limit, time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellationToken);
        try
        {
            if (await LeaveServicesAsync(pod, stop.Token))
            {
                await WaitUntilQuietAsync(pod, pod.Spec!.HostNetwork == true ? null : trafficOf(pod), stop.Token);
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // Some client keeps its connection. The application must close that itself.
        }

        return TimeSpan.FromTicks(Math.Min(time.GetElapsedTime(start).Ticks, limit.Ticks));
    }

    // On an evacuated node, volumes are fenced soon after the deletionTimestamp. Saving data comes first.
    private static bool IsLosingVolumes(Pod pod) =>
        pod.Spec?.Volumes?.Exists(volume => volume.PersistentVolumeClaim is not null || volume.Ephemeral is not null)
            == true
        && pod.Condition("DisruptionTarget") is { Status: "True", Reason: "NodeUnhealthy" or "DeletionByTaintManager" };

    private bool IsWanted(Pod pod)
    {
        if (pod is not { Metadata.DeletionTimestamp: not null, Spec: not null })
        {
            return false;
        }

        var home = namespaceOf(pod.Metadata.Namespace!);
        var optsOut = (ChoiceOf(pod.Metadata) ?? ChoiceOf(home)) == "false";
        return !optsOut
            && !IsLosingVolumes(pod)
            && home?.DeletionTimestamp is null
            && FailoverSwitch.ConnectionDraining.IsOn(namespaceOf(FailoverSwitches.NamespaceName));

        static string? ChoiceOf(ObjectMeta? metadata) =>
            metadata?.Annotations?.GetValueOrDefault(FailoverAnnotations.ConnectionDraining);
    }

    // A Service that publishes unready addresses never stops sending.
    private List<string> ServicesOf(Pod pod) =>
        [
            .. from service in servicesIn(pod.Metadata.Namespace!)
            where service.Spec is { Selector.Count: > 0, PublishNotReadyAddresses: not true }
            where service.Spec!.Selector!.All(label => pod.Metadata.Labels?.GetValueOrDefault(label.Key) == label.Value)
            select service.Metadata.Name!,
        ];

    /// <summary>Waits until the EndpointSlices show that the pod terminates.</summary>
    /// <returns>Whether it had traffic that other pods take over. The last pod of a Service would wait in vain.</returns>
    private async Task<bool> LeaveServicesAsync(Pod pod, CancellationToken cancellationToken)
    {
        while (!IsUrgent(pod) && ServicesOf(pod) is [_, ..] services)
        {
            var options = new ListOptions
            {
                LabelSelector = $"{WellKnownLabels.ServiceName} in ({string.Join(',', services)})",
                ResourceVersion = "0",
            };
            try
            {
                var slices = await client.ListAsync<EndpointSlice>(pod.Metadata.Namespace, options, cancellationToken);
                var backends = slices
                    .Items.GroupBy(slice => slice.Metadata.Labels![WellKnownLabels.ServiceName])
                    .Select(service => service.SelectMany(slice => slice.Endpoints ?? []).ToList())
                    .Where(endpoints => endpoints.Exists(IsServing))
                    .ToList();
                if (!backends.SelectMany(endpoints => endpoints).Any(endpoint => IsOwn(endpoint) && IsReady(endpoint)))
                {
                    return backends.Exists(endpoints => endpoints.Exists(IsReady));
                }
            }
            catch (Exception error) when (error is ApiException or ApiUnavailableException)
            {
                return true;
            }

            await Task.Delay(s_pollInterval, time, cancellationToken);
        }

        return false;

        bool IsOwn(Endpoint endpoint) => endpoint.TargetRef?.Uid == pod.Metadata.Uid;

        bool IsServing(Endpoint endpoint) => IsOwn(endpoint) && endpoint.Conditions?.Serving != false;

        static bool IsReady(Endpoint endpoint) => endpoint.Conditions?.Ready != false;
    }

    // Each proxy learns of the change at its own pace, and only the pod's traffic shows when the last one has.
    private async Task WaitUntilQuietAsync(Pod pod, IPodTraffic? traffic, CancellationToken cancellationToken)
    {
        var (accepted, quietSince) = (traffic?.CountAccepted(), time.GetTimestamp());
        do
        {
            await Task.Delay(s_pollInterval, time, cancellationToken);
            if (traffic?.CountAccepted() is var count && count != accepted)
            {
                (accepted, quietSince) = (count, time.GetTimestamp());
            }
        } while (
            !IsUrgent(pod) && (time.GetElapsedTime(quietSince) < s_quiet || traffic?.HasActiveClients(s_quiet) == true)
        );
    }
}
