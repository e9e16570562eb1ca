using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Admission;

/// <summary>What happens to an eviction.</summary>
internal enum SurgeVerdict
{
    Evict,

    /// <summary>Refuse it, and ask for a replacement.</summary>
    Request,

    /// <summary>Refuse it, because a replacement is on its way.</summary>
    Wait,

    /// <summary>If a budget refuses it, ask again for the replacement that was declined earlier.</summary>
    EvictOrRequest,
}

/// <summary>Makes the drain of a node wait until the replacement of a stateless pod is available, or a single writer's images are pulled.</summary>
internal static class SurgeDrainGuard
{
    // Without a controller that answers, a drain works as it does in Kubernetes.
    private static readonly TimeSpan s_answerTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_retryAfter = TimeSpan.FromMinutes(1);

    // The controller has shorter deadlines. This one covers a controller that stops after it has accepted.
    private static readonly TimeSpan s_abandonedAfter = TimeSpan.FromMinutes(30);

    public static async Task<SurgeVerdict> JudgeAsync(
        IResourceReader reader,
        Pod pod,
        DateTimeOffset now,
        CancellationToken cancellationToken
    )
    {
        var settings = Find<Namespace>(reader, FailoverSwitches.NamespaceName)?.Metadata;
        var isSingleWriter = ImagePrefetch.AppliesTo(pod);
        if (!FailoverSwitch.SurgeDrains.IsOn(settings) || !(isSingleWriter || DrainMark.AppliesTo(pod)))
        {
            return SurgeVerdict.Evict;
        }

        // The cordon may have been written a moment ago, through another server.
        await reader.WaitUntilCurrentAsync("", "nodes", cancellationToken);
        var node = Find<Node>(reader, pod.Spec!.NodeName ?? "");
        var isDraining = node is { Spec.Unschedulable: true } && node.IsReady();

        // A reboot has a deadline of its own, at which it is undone.
        var isForReboot = node?.Metadata.Annotations?.ContainsKey(FailoverAnnotations.CordonedFor) == true;
        return DrainMark.Of(pod) switch
        {
            _ when !isDraining => SurgeVerdict.Evict,
            null when isSingleWriter && !ImagePrefetch.NodesLacking(pod, Nodes(reader)).Any() => SurgeVerdict.Evict,
            { State: DrainState.Accepted } mark when isSingleWriter && now - mark.Since > ImagePrefetch.Timeout =>
                SurgeVerdict.Evict,
            null => SurgeVerdict.Request,
            { State: DrainState.Accepted } mark when isForReboot || now - mark.Since < s_abandonedAfter =>
                SurgeVerdict.Wait,
            { State: DrainState.Requested } mark when now - mark.Since < s_answerTimeout => SurgeVerdict.Wait,
            { State: DrainState.Declined } mark when now - mark.Since > s_retryAfter => SurgeVerdict.EvictOrRequest,
            _ => SurgeVerdict.Evict,
        };
    }

    /// <summary>Drain tools repeat an eviction that gets this status.</summary>
    public static ApiStatusException Refusal() =>
        new(
            ApiStatus.TooManyRequests(
                "Waiting until its replacement is ready or its images are pulled.",
                retryAfterSeconds: 0
            )
        );

    private static IEnumerable<Node> Nodes(IResourceReader reader) =>
        reader.List("", "nodes", null).Select(found => ModelJson.Read<Node>(found.Json.Span));

    private static T? Find<T>(IResourceReader reader, string name)
        where T : class, IKubernetesObject<T> =>
        reader.Get("", T.Resource.Plural, null, name) is { } found ? ModelJson.Read<T>(found.Json.Span) : null;
}
