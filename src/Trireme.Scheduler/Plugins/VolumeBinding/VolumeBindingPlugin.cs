using System.Globalization;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.VolumeBinding;

/// <summary>Lets a pod wait for its volumes, keeps it where they are, and chooses volumes for claims that wait for their first consumer.</summary>
/// <remarks>
/// A bound claim ties the pod to the nodes of its volume. A claim that binds at once but has not yet lets the pod wait. A claim that waits for the pod gets, on
/// each node that is looked at, the smallest free volume that is reachable there; or, if there is none and its class has a provisioner, the promise of one. What was
/// chosen is set aside in Reserve, so that the next pod does not choose it too, and written in PreBind; the volume controller completes the binding, and the pod is
/// bound when that is done. A provisioner that cannot make the volume for the chosen node takes the choice off the claim: another node gets its turn.
/// </remarks>
internal sealed class VolumeBindingPlugin(IVolumeLister volumes, IPodWriter writer, TimeProvider time)
    : IPreFilterPlugin, IFilterPlugin, IReservePlugin, IPreBindPlugin, IEnqueueExtensions
{
    private const string PluginName = "VolumeBinding";

    /// <summary>A binding that takes longer is given up, and the pod tried again; upstream's bindTimeoutSeconds.</summary>
    private static readonly TimeSpan s_bindTimeout = TimeSpan.FromMinutes(10);

    /// <summary>A node that makes volumes itself does so at once, or is not there: then the pod shall not wait for it.</summary>
    private static readonly TimeSpan s_localTimeout = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan s_poll = TimeSpan.FromMilliseconds(100);

    private static readonly CycleStateKey<Claims> s_claimsKey = new();

    private static readonly SchedulingStatus s_immediate = SchedulingStatus.Unresolvable(PluginName, "pod has unbound immediate PersistentVolumeClaims");

    private static readonly SchedulingStatus s_noVolume = SchedulingStatus.Unresolvable(PluginName, "node(s) didn't find available persistent volumes to bind");

    private static readonly SchedulingStatus s_elsewhere = SchedulingStatus.Unresolvable(PluginName, "node(s) had volume node affinity conflict");

    private static readonly SchedulingStatus s_missing = SchedulingStatus.Unresolvable(PluginName, "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)");

    private static readonly SchedulingStatus s_refused = SchedulingStatus.Unresolvable(PluginName, "node(s) could not provision a volume for the pod's claim");

    private static readonly SchedulingStatus s_noRoom = SchedulingStatus.Unresolvable(PluginName, "node(s) did not have enough free storage");

    // Volumes that were chosen for a claim and do not say so yet, as far as the informers know. Written by the scheduling thread and by bindings.
    private readonly Lock _lock = new();
    private readonly Dictionary<string, string> _setAside = new(StringComparer.Ordinal);
    private readonly RefusedNodes _refused = new(time);

    public string Name => PluginName;

    public IReadOnlyList<ClusterEventWithHint> EventsToRegister { get; } =
    [
        new(new ClusterEvent(EventResource.PersistentVolume, EventAction.Add | EventAction.UpdateOther)),
        new(new ClusterEvent(EventResource.PersistentVolumeClaim, EventAction.Add | EventAction.UpdateOther)),
        new(new ClusterEvent(EventResource.StorageClass, EventAction.Add | EventAction.UpdateOther)),
        new(new ClusterEvent(EventResource.CsiDriver, EventAction.Add | EventAction.UpdateOther)),
        new(new ClusterEvent(EventResource.CsiStorageCapacity, EventAction.Add | EventAction.UpdateOther)),
        new(new ClusterEvent(EventResource.Node, EventAction.Add | EventAction.UpdateNodeLabel)),
    ];

    public PreFilterResult PreFilter(CycleState state, PodInfo pod, Snapshot snapshot)
    {
        Claims? claims = null;
        foreach (var volume in pod.Pod.Spec?.Volumes ?? [])
        {
            if (VolumeClaims.NameOf(pod.Pod, volume) is not { Length: > 0 } name)
            {
                continue;
            }

            var claim = volumes.Claim(pod.Namespace, name);
            if (claim is null)
            {
                return Refuse($"persistentvolumeclaim \"{name}\" not found");
            }

            if (claim.Metadata.DeletionTimestamp is not null)
            {
                return Refuse($"persistentvolumeclaim \"{name}\" is being deleted");
            }

            if (volume.Ephemeral is not null && !VolumeClaims.IsMadeFor(claim, pod.Pod))
            {
                return Refuse($"PVC {pod.Namespace}/{name} was not created for pod {pod} (pod is not owner)");
            }

            claims ??= new Claims();
            if (!VolumeClaims.IsBound(claim))
            {
                if (!VolumeClaims.BindsLate(volumes.Class(claim.Spec?.StorageClassName ?? "")))
                {
                    return new PreFilterResult(s_immediate);
                }

                claims.Unbound.Add(claim);
                claims.Places[claim] = new ProvisioningPlaces(claim, volumes);
            }
            else if (volumes.Volume(claim.Spec!.VolumeName!) is { } bound)
            {
                claims.Bound.Add(new ReachMatcher(bound));
            }
            else
            {
                return new PreFilterResult(s_missing);
            }
        }

        if (claims is null)
        {
            return PreFilterResult.Skip;
        }

        state.Write(s_claimsKey, claims);
        return PreFilterResult.Success;

        static PreFilterResult Refuse(string reason) => new(SchedulingStatus.Unresolvable(PluginName, reason));
    }

    public SchedulingStatus Filter(CycleState state, PodInfo pod, NodeInfo node)
    {
        var claims = state.Read(s_claimsKey)!;
        foreach (var volume in claims.Bound)
        {
            if (!volume.Reaches(node))
            {
                return s_elsewhere;
            }
        }

        if (claims.Unbound.Count == 0)
        {
            return SchedulingStatus.Success;
        }

        lock (_lock)
        {
            claims.Nodes[node.Name] = node;
            return ChooseLocked(claims, node) is not { } chosen ? s_noVolume
                : chosen.Exists(c => c.Volume is null && _refused.Contains(c.Claim, node.Name)) ? s_refused
                : chosen.Exists(c => c.Volume is null && !claims.Places[c.Claim].HasRoom(node)) ? s_noRoom
                : SchedulingStatus.Success;
        }
    }

    public SchedulingStatus Reserve(CycleState state, PodInfo pod, string nodeName)
    {
        if (state.Read(s_claimsKey) is not { Unbound.Count: > 0 } claims)
        {
            return SchedulingStatus.Success;
        }

        lock (_lock)
        {
            if (!claims.Nodes.TryGetValue(nodeName, out var node) || ChooseLocked(claims, node) is not { } chosen)
            {
                return s_noVolume;
            }

            claims.Chosen = chosen;
            foreach (var (claim, volume) in chosen)
            {
                if (volume is not null)
                {
                    _setAside[volume.Metadata.Name!] = claim.Metadata.Uid!;
                }
            }
        }

        return SchedulingStatus.Success;
    }

    public void Unreserve(CycleState state, PodInfo pod, string nodeName)
    {
        if (state.Read(s_claimsKey) is { } claims)
        {
            Release(claims);
        }
    }

    public async Task<SchedulingStatus> PreBindAsync(CycleState state, PodInfo pod, string nodeName, CancellationToken cancellationToken)
    {
        if (state.Read(s_claimsKey) is not { Chosen.Count: > 0 } claims)
        {
            return SchedulingStatus.Success;
        }

        try
        {
            var open = new List<PersistentVolumeClaim>();
            foreach (var (claim, volume) in claims.Chosen)
            {
                if (volume is not null)
                {
                    await writer.KeepVolumeAsync(volume, claim, cancellationToken);
                    open.Add(claim);
                }
                else if (!IsMadeByNode(claim))
                {
                    open.Add(await writer.SelectNodeAsync(claim, nodeName, cancellationToken));
                }
            }

            // One after the other, the largest first. A node that has no room for it has made nothing yet, and the pod can go to another.
            foreach (var claim in claims.Chosen.Where(c => c.Volume is null && IsMadeByNode(c.Claim)).Select(c => c.Claim).OrderByDescending(SizeOf))
            {
                if (await AwaitAsync([await writer.SelectNodeAsync(claim, nodeName, cancellationToken)], claims, nodeName, s_localTimeout, cancellationToken) is { } failure)
                {
                    return failure;
                }
            }

            if (await AwaitAsync(open, claims, nodeName, s_bindTimeout, cancellationToken) is { } problem)
            {
                return problem;
            }

            // A node that was asked earlier may have been the one that made it.
            if (!claims.Chosen.TrueForAll(c => volumes.Volume(volumes.Claim(pod.Namespace, c.Claim.Metadata.Name!)?.Spec?.VolumeName ?? "") is { } bound
                && new ReachMatcher(bound).Reaches(claims.Nodes[nodeName])))
            {
                return SchedulingStatus.Error(PluginName, new InvalidOperationException($"a volume of the pod cannot be reached from node {nodeName}"));
            }

            // From here on the volumes themselves say whose they are.
            Release(claims);
            return SchedulingStatus.Success;
        }
        catch (Exception exception) when (exception is not OperationCanceledException)
        {
            return SchedulingStatus.Error(PluginName, exception);
        }
    }

    /// <summary>Waits until claims are bound; null when they are.</summary>
    private async Task<SchedulingStatus?> AwaitAsync(IReadOnlyList<PersistentVolumeClaim> claims, Claims choices, string nodeName, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var began = time.GetTimestamp();
        while (claims.Where(c => !IsComplete(c)).ToList() is { Count: > 0 } open)
        {
            if (choices.Chosen.Find(c => c.Volume is not null && open.Contains(c.Claim) && IsLost(c.Volume, c.Claim)).Volume is { } lost)
            {
                return SchedulingStatus.Error(PluginName, new InvalidOperationException($"volume \"{lost.Metadata.Name}\" was deleted or taken while it was being bound"));
            }

            var isLate = time.GetElapsedTime(began) > timeout;
            if (open.Find(c => IsTakenBack(c, nodeName) || (isLate && IsAskedOf(c))) is { } refused)
            {
                // A driver that gives a node back expects to be asked again, and tells by CSIStorageCapacity where not.
                if (IsMadeByNode(refused))
                {
                    Refuse(refused, nodeName);
                }

                return SchedulingStatus.Error(PluginName, new InvalidOperationException($"provisioning failed for PVC \"{refused.Metadata.Name}\" on node {nodeName}"));
            }

            if (isLate)
            {
                return SchedulingStatus.Error(PluginName, new TimeoutException("binding volumes: timed out waiting for the condition"));
            }

            await Task.Delay(s_poll, time, cancellationToken);
        }

        return null;
    }

    private bool IsLost(PersistentVolume chosen, PersistentVolumeClaim claim) =>
        volumes.Volume(chosen.Metadata.Name!) is not { Metadata.DeletionTimestamp: null } now
        || now.Metadata.Uid != chosen.Metadata.Uid
        || (now.Spec?.ClaimRef is not null && !VolumeClaims.IsFor(now, claim));

    // The volume controller is about to make such a volume Available, and our write would conflict with that.
    private static bool IsNew(PersistentVolume volume) => volume is { Spec.ClaimRef: null, Status.Phase: PersistentVolumePhase.Pending };

    private static decimal SizeOf(PersistentVolumeClaim claim) => claim.Spec?.Resources?.Requests?.GetValueOrDefault("storage").Value ?? 0;

    /// <summary>Whether the node's kubelet can have known that it is to make a volume: the volume controller tells it.</summary>
    private bool IsAskedOf(PersistentVolumeClaim claim) =>
        volumes.Claim(claim.Metadata.Namespace!, claim.Metadata.Name!)?.Metadata.Annotations?.GetValueOrDefault(LocalVolumes.WantedOf) == LocalVolumes.Provisioner;

    private void Refuse(PersistentVolumeClaim claim, string node)
    {
        lock (_lock)
        {
            _refused.Add(claim, node);
        }
    }

    private bool IsMadeByNode(PersistentVolumeClaim claim) => volumes.Class(claim.Spec?.StorageClassName ?? "")?.Provisioner == LocalVolumes.Provisioner;

    /// <summary>Whether the claim is gone, or no longer says what was written into it.</summary>
    private bool IsTakenBack(PersistentVolumeClaim written, string node)
    {
        var now = volumes.Claim(written.Metadata.Namespace!, written.Metadata.Name!);
        return now?.Metadata.Uid != written.Metadata.Uid
            || (written.Metadata.Annotations?.GetValueOrDefault(VolumeClaims.SelectedNode) == node
                && VersionOf(now) >= VersionOf(written) && !VolumeClaims.IsBound(now!) && now!.Metadata.Annotations?.GetValueOrDefault(VolumeClaims.SelectedNode) != node);

        static ulong VersionOf(PersistentVolumeClaim? claim) => ulong.TryParse(claim?.Metadata.ResourceVersion, CultureInfo.InvariantCulture, out var version) ? version : 0;
    }

    private bool IsComplete(PersistentVolumeClaim claim) =>
        volumes.Claim(claim.Metadata.Namespace!, claim.Metadata.Name!) is { } now && now.Metadata.Uid == claim.Metadata.Uid && VolumeClaims.IsBound(now)
        && volumes.Volume(now.Spec!.VolumeName!)?.Spec?.ClaimRef is not null;

    private void Release(Claims claims)
    {
        lock (_lock)
        {
            foreach (var (_, volume) in claims.Chosen)
            {
                if (volume is not null)
                {
                    _setAside.Remove(volume.Metadata.Name!);
                }
            }

            claims.Chosen = [];
        }
    }

    /// <summary>A volume for each unbound claim, all different and within reach of the node; null in place of one that will be made. Null if one claim finds none.</summary>
    private List<(PersistentVolumeClaim Claim, PersistentVolume? Volume)>? ChooseLocked(Claims claims, NodeInfo node)
    {
        var chosen = new List<(PersistentVolumeClaim, PersistentVolume?)>();
        var taken = new HashSet<string>(StringComparer.Ordinal);
        foreach (var claim in claims.Unbound)
        {
            var volume = VolumeClaims.Choose(
                volumes.Volumes(),
                claim,
                v => !taken.Contains(v.Metadata.Name!)
                    && !IsNew(v)
                    && (string.IsNullOrEmpty(claim.Spec?.VolumeName) || claim.Spec.VolumeName == v.Metadata.Name)
                    && (!_setAside.TryGetValue(v.Metadata.Name!, out var other) || other == claim.Metadata.Uid)
                    && new ReachMatcher(v).Reaches(node));
            if (volume is null && !(CanBeMade(claim, node) && claims.Places[claim].Allows(node)))
            {
                return null;
            }

            if (volume is not null)
            {
                taken.Add(volume.Metadata.Name!);
            }

            chosen.Add((claim, volume));
        }

        return chosen;
    }

    private bool CanBeMade(PersistentVolumeClaim claim, NodeInfo node)
    {
        var storageClass = volumes.Class(claim.Spec?.StorageClassName ?? "");
        if (!VolumeClaims.IsProvisioned(storageClass))
        {
            return false;
        }

        // One that another node has made already is the claim's, although its binding is not complete. Of other provisioners only they know how far they are.
        return storageClass!.Provisioner == LocalVolumes.Provisioner
            ? volumes.Volume(LocalVolumes.NameFor(claim.Metadata.Uid!)) is null
            : claim.Metadata.Annotations?.GetValueOrDefault(VolumeClaims.SelectedNode) is not { } selected || selected == node.Name;
    }

    /// <summary>From which nodes a volume can be reached: all, unless it says otherwise.</summary>
    private sealed class ReachMatcher(PersistentVolume volume)
    {
        private readonly NodeTerms? _terms = volume.Spec?.NodeAffinity?.Required is { } required ? new NodeTerms(required) : null;

        public bool Reaches(NodeInfo node) => _terms is null || _terms.Match(node.Name, node.Labels);
    }

    private sealed class Claims : ICycleStateData
    {
        public List<ReachMatcher> Bound { get; } = [];

        public List<PersistentVolumeClaim> Unbound { get; } = [];

        /// <summary>Where a volume could be made for each of <see cref="Unbound"/>.</summary>
        public Dictionary<PersistentVolumeClaim, ProvisioningPlaces> Places { get; } = [];

        /// <summary>The nodes that were looked at, for Reserve.</summary>
        public Dictionary<string, NodeInfo> Nodes { get; } = new(StringComparer.Ordinal);

        public List<(PersistentVolumeClaim Claim, PersistentVolume? Volume)> Chosen { get; set; } = [];

        // Pods that are added and removed by way of trial change nothing about volumes.
        public ICycleStateData Clone() => this;
    }
}
