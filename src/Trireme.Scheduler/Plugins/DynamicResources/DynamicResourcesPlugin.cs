using Trireme.Api.Devices;
using Trireme.Api.Models.Resource.V1;
using Trireme.Client;
using Trireme.Scheduler.Devices;
using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.DynamicResources;

/// <summary>Allocates a pod's ResourceClaims, and reserves them for it before it is bound.</summary>
/// <remarks>
/// A failed binding leaves its reservations in place. The next attempt uses them, or releases them in PostFilter.
/// </remarks>
internal sealed class DynamicResourcesPlugin(ClusterDevices devices, IPodWriter pods, TimeProvider time)
    : IPreEnqueuePlugin,
        IPreFilterPlugin,
        IFilterPlugin,
        IPostFilterPlugin,
        IPreScorePlugin,
        IScorePlugin,
        IReservePlugin,
        IPreBindPlugin,
        IEnqueueExtensions
{
    public const string PluginName = "DynamicResources";

    private const int MaxAlternatives = 8;

    private static readonly CycleStateKey<PodClaims> s_key = new();
    private static readonly Task<SchedulingStatus> s_success = Task.FromResult(SchedulingStatus.Success);
    private static readonly PostFilterResult s_nothingToRelease = new(SchedulingStatus.Unschedulable(PluginName));

    public string Name => PluginName;

    public IReadOnlyList<ClusterEventWithHint> EventsToRegister { get; } =
    [
        new(new ClusterEvent(EventResource.Devices, EventAction.All)),
        new(new ClusterEvent(EventResource.DeviceClass, EventAction.All)),
        new(new ClusterEvent(EventResource.ResourceClaim, EventAction.All), AfterClaimChanged),
        new(new ClusterEvent(EventResource.PendingPod, EventAction.UpdatePodGeneratedClaims)),
        new(
            new ClusterEvent(
                EventResource.Node,
                EventAction.Add | EventAction.UpdateNodeLabel | EventAction.UpdateNodeAllocatable
            )
        ),
    ];

    // Generating a claim is a normal step, so the pod must not be marked unschedulable meanwhile.
    public SchedulingStatus PreEnqueue(PodInfo pod) =>
        pod.Pod.Spec?.ResourceClaims?.Exists(entry => !DeviceClaims.TryResolve(pod.Pod, entry, out _)) == true
            ? SchedulingStatus.Unresolvable(Name, "waiting for resourceclaims to be created")
            : SchedulingStatus.Success;

    public PreFilterResult PreFilter(CycleState state, PodInfo pod, Snapshot snapshot)
    {
        var backed = pod.Requests.Scalars is { } scalars ? BackedResources(scalars) : null;
        if (backed is not null)
        {
            state.Write(DeviceBackedResources.Key, backed);
        }
        else if (!pod.Pod.UsesResourceClaims())
        {
            return PreFilterResult.Skip;
        }

        var claims = new PodClaims(pod, devices, backed);
        state.Write(s_key, claims);
        var problem = devices.IsCurrent ? claims.Load(time.GetUtcNow()) : "waiting for resourceclaims to sync";
        return problem is null ? PreFilterResult.Success : new(SchedulingStatus.Unresolvable(Name, problem));
    }

    public SchedulingStatus Filter(CycleState state, PodInfo pod, NodeInfo node) => state.Read(s_key)!.On(node).Status;

    public PostFilterResult PostFilter(CycleState state, PodInfo pod, Diagnosis diagnosis) =>
        state.Read(s_key)?.Obstacles is { Count: > 0 } obstacles ? Release(obstacles, pod) : s_nothingToRelease;

    public SchedulingStatus PreScore(CycleState state, PodInfo pod, ReadOnlySpan<NodeInfo> nodes, Snapshot snapshot) =>
        state.Read(s_key)?.HasAlternatives == true ? SchedulingStatus.Success : SchedulingStatus.Skip;

    public long Score(CycleState state, PodInfo pod, NodeInfo node) =>
        state
            .Read(s_key)!
            .On(node)
            .Choices.Select(choice => choice.Option)
            .Distinct()
            .Where(option => option.Spec.Name is not null)
            .Sum(option => MaxAlternatives - option.Rank);

    public void NormalizeScores(CycleState state, PodInfo pod, ReadOnlySpan<NodeInfo> nodes, Span<long> scores) =>
        NodeScore.Normalize(scores, reverse: false);

    public SchedulingStatus Reserve(CycleState state, PodInfo pod, string nodeName)
    {
        if (state.Read(s_key) is not { } claims)
        {
            return SchedulingStatus.Success;
        }

        var (_, choices, extended) = claims.On(nodeName);
        if (extended is not null)
        {
            claims.Claims.Add(extended.Claim);
        }

        foreach (var claim in claims.Claims.Where(claim => claim.Status?.Allocation is null))
        {
            claims.Assumed[claim] = Allocations.Create(
                claim,
                choices.FindAll(choice => choice.Option.Claim == claim),
                nodeName,
                time.GetUtcNow()
            );
            devices.Claims.Assume(NamespacedName.Of(claim), claims.Assumed[claim]);
        }

        return SchedulingStatus.Success;
    }

    public void Unreserve(CycleState state, PodInfo pod, string nodeName)
    {
        if (state.Read(s_key) is { } claims)
        {
            ForgetAssumed(claims);
        }
    }

    public Task<SchedulingStatus> PreBindAsync(
        CycleState state,
        PodInfo pod,
        string nodeName,
        CancellationToken cancellationToken
    ) =>
        state.Read(s_key) is { } claims
            ? BindClaimsAsync(claims, pod, claims.On(nodeName).Extended, cancellationToken)
            : s_success;

    private static QueueingHint AfterClaimChanged(PodInfo pod, in ClusterChange change)
    {
        if (change.Claim is not { } claim)
        {
            return QueueingHint.Queue;
        }

        var isOwn =
            claim.Namespace == pod.Namespace
            && (
                DeviceClaims.NamesOf(pod.Pod).Contains(claim.Name)
                || (pod.Requests.Scalars is not null && claim.Name == DeviceClaims.ExtendedName(pod.Pod.Metadata))
            );
        return isOwn ? QueueingHint.Queue : QueueingHint.Skip;
    }

    private DeviceBackedResources? BackedResources(Dictionary<string, long> requests)
    {
        DeviceBackedResources? backed = null;
        foreach (var (resource, amount) in requests)
        {
            if (amount > 0 && devices.Catalog.ProviderOf(resource) is { } deviceClass)
            {
                (backed ??= new()).Classes[resource] = deviceClass;
            }
        }

        return backed;
    }

    private PostFilterResult Release(HashSet<ResourceClaim> claims, PodInfo pod) =>
        new(SchedulingStatus.Success, Release: stop =>
            Task.WhenAll(claims.Select(claim => devices.Writer.ReleaseAsync(claim, pod.Pod, stop)))
        );

    private void ForgetAssumed(PodClaims claims)
    {
        foreach (var (claim, allocation) in claims.Assumed)
        {
            devices.Claims.Forget(NamespacedName.Of(claim), allocation);
        }
    }

    private async Task<SchedulingStatus> BindClaimsAsync(
        PodClaims claims,
        PodInfo pod,
        ExtendedClaim? extended,
        CancellationToken cancellationToken
    )
    {
        var writer = devices.Writer;
        foreach (var claim in claims.Claims)
        {
            try
            {
                var stored = claim == extended?.Claim ? await writer.CreateAsync(extended, cancellationToken) : claim;
                await writer.ReserveAsync(
                    stored,
                    claim.Status?.Allocation ?? claims.Assumed[claim],
                    pod.Pod,
                    cancellationToken
                );
            }
            finally
            {
                // Even a write that failed may have been applied: the devices stay assumed until the cache knows.
                await writer.WaitUntilCachedAsync(claim, cancellationToken);
            }
        }

        ForgetAssumed(claims);
        if (extended is not null || pod.Pod.Status?.ExtendedResourceClaimStatus is not null)
        {
            await writer.RecordAsync(pod.Pod, extended, cancellationToken);
        }

        foreach (var key in claims.Claims.Select(NamespacedName.Of))
        {
            if (devices.Claims.Get(key) is { } claim && !BindingConditions.AreMet(claim))
            {
                pods.Record(
                    pod.Pod,
                    warning: false,
                    "BindingConditionsPending",
                    "Scheduling",
                    $"Waiting for the devices of resourceclaim \"{key.Name}\""
                );
            }

            await writer.WaitForDevicesAsync(key, pod.Pod, cancellationToken);
        }

        return SchedulingStatus.Success;
    }
}
