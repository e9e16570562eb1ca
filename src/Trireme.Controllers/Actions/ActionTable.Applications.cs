namespace Trireme.Controllers.Actions;

public static partial class ActionTable
{
    /// <summary>The actions that touch an application's pods, requests or volumes.</summary>
    public static IReadOnlyList<AutomaticAction> OnApplications =>
        [
            new("Evict a stateless pod", "concepts/failover.md#when-a-node-counts-as-failed")
            {
                Evidence = "Peer reports and missed heartbeats",
                Check = "Its controller awaits a ready replacement",
                WayBack = "Rebalancing, after the node returns",
                Deadline = "On a full node it waits 3 s for pods of a higher priority",
                StopsInPause = true,
                Switch = FailoverSwitch.FastFailover,
                OptOut = "A toleration, `Recreate` or `maxSurge: 0`",
                Events = ["FastFailover"],
            },
            new("Move a pod on replicated volumes", "concepts/failover.md#pods-on-replicated-volumes")
            {
                Evidence =
                    "Its node is unreachable; its peers or supervisor must confirm that for a pod that may not run twice",
                Check = "Every placement group enforces the blocklist",
                WayBack = "The node can mount the volume again",
                Deadline = "None: the new pod never starts before the blocklist holds",
                StopsInPause = true,
                Switch = FailoverSwitch.VolumeFailover,
                OptOut = "A toleration",
                Events = ["VolumeFailover", "VolumeFenced"],
            },
            new("Freeze a cut-off pod before it moves", "concepts/failover.md#pods-on-replicated-volumes")
            {
                Evidence = "Its node has renewed no Lease for 7 s and has lost most Ceph monitors",
                Check = "It is killed if it has moved",
                WayBack = "It resumes if it has not moved",
                Deadline = "The end of the partition, or 30 s after Ceph is reachable",
                StopsInPause = false,
                Switch = FailoverSwitch.VolumeFailover,
                OptOut = "`safe-to-evict: \"false\"`, until its toleration ends",
                Events = ["ResumedAfterIsolation"],
            },
            new("Kill a pod that has moved with its volumes", "concepts/failover.md#pods-on-replicated-volumes")
            {
                Evidence = "It was evicted while it was frozen, or while its kubelet, runtime or disk had failed",
                Check = "Repeated while it has processes",
                WayBack = "Its controller recreates it",
                Deadline = NoWait,
                StopsInPause = false,
                Switch = FailoverSwitch.VolumeFailover,
                Events = ["StoppedForFailover"],
            },
            new("Evict a pod whose toleration has ended", "concepts/failover.md")
            {
                Evidence = "Its node has a `NoExecute` taint",
                Check = "None",
                WayBack = "Its controller recreates it",
                Deadline = NoWait,
                StopsInPause = false,
                OptOut = "A toleration without `tolerationSeconds`",
                Events = ["TaintManagerEviction"],
            },
            new("Take over fenced pods", "guides/fencing.md#self-fencing")
            {
                Evidence = "No renewal or promise for 25 s",
                Check = "The Lease was unchanged",
                WayBack = "Their controllers recreate them",
                Deadline = NoWait,
                StopsInPause = true,
                OptOut = "Off without `trireme.dev/failover: fence`",
                Events = ["SelfFenced"],
                Journal = ["TakeOver"],
            },
            new("Delete a fenced pod that never started", "decisions/self-fencing.md#pods-that-are-not-listed-yet")
            {
                Evidence = "It is still gated, and its node is unreachable",
                Check = "The pod was unchanged",
                WayBack = "Its controller recreates it",
                Deadline = NoWait,
                StopsInPause = true,
                OptOut = "Off without `trireme.dev/failover: fence`",
                Events = ["GatedPodDeleted"],
            },
            new("Fence a node", "guides/fencing.md")
            {
                Evidence = "Unreachable for `fenceAfter`, while most nodes and a quorum respond",
                Check = "The program succeeded and the node is still silent",
                WayBack = "Power it on",
                Deadline = "2 minutes for the program",
                StopsInPause = true,
                OptOut = "Off without `fenceProgram`",
                Events = ["Fenced", "BackInService"],
                Journal = ["Fence"],
            },
            new("Taint and avoid an unhealthy node", "concepts/node-health.md")
            {
                Evidence = "It reports a problem, and most nodes do not",
                Check = "Its conditions",
                WayBack = "Undone after a hold-down",
                Deadline = "The taint ends 30 s to 4 minutes after the problem",
                StopsInPause = false,
                Switch = FailoverSwitch.NodeTaints,
                Events = ["NodeUnhealthy", "NodeRestored"],
            },
            new("Evacuate an unhealthy node", "concepts/node-health.md#which-pods-move")
            {
                Evidence = "The problem lasts, a consistent read confirms it, and the pods fit elsewhere",
                Check = "Stops if the problem follows the pods",
                WayBack = "Rebalancing, after the node recovers",
                Deadline = "2 minutes, then another node may have its turn",
                StopsInPause = true,
                Switch = FailoverSwitch.FastFailover,
                OptOut = "A toleration, or `node-taints`",
                Events = ["NodeEvacuating", "Evacuated", "NotEvacuated", "EvacuationWithheld"],
            },
            new("Move a replica", "concepts/rebalancing.md")
            {
                Evidence = "A stable node with fewer replicas has room",
                Check = "The new pod is available",
                WayBack = "The new pod is deleted and the old one stays",
                Deadline = "20 s to schedule the new pod, and 1 to 10 minutes beyond twice its usual start",
                StopsInPause = true,
                Switch = FailoverSwitch.Rebalancing,
                OptOut = "`trireme.dev/rebalance: \"false\"`",
                Events = ["Rebalancing", "Rebalanced", "RebalanceAbandoned"],
            },
            new("Start a drained pod's replacement first", "guides/releases.md#surge-drains")
            {
                Evidence = "A pod that may run twice is evicted from a cordoned node",
                Check = "The new pod is available",
                WayBack = "Uncordon the node",
                Deadline =
                    "20 to 40 s unready, or longer for a slow starter, and 5 minutes to start; then an ordinary eviction, or a reboot fails",
                StopsInPause = true,
                Switch = FailoverSwitch.SurgeDrains,
                OptOut = "`Recreate` or `maxSurge: 0`",
                Events = ["SurgeDrain", "SurgeDrainDeclined"],
            },
            new("Pull a drained pod's images elsewhere", "guides/releases.md#surge-drains")
            {
                Evidence = "A pod with a claim is evicted from a cordoned node, and other nodes lack its images",
                Check = "The pulls have ended",
                WayBack = "Unused images are collected",
                Deadline = "5 minutes, then an ordinary eviction",
                StopsInPause = true,
                Switch = FailoverSwitch.SurgeDrains,
                Events = ["Prefetching", "PrefetchDeclined"],
            },
            new("Delay SIGTERM until traffic has left", "guides/releases.md#connection-draining")
            {
                Evidence = "A deleted pod's Service has another ready pod",
                Check = "Its connections are quiet for 2 s",
                WayBack = "Not needed",
                Deadline = "10 s at most, on top of the grace period",
                StopsInPause = false,
                Switch = FailoverSwitch.ConnectionDraining,
                OptOut = "`trireme.dev/connection-draining: \"false\"`",
                Events = ["ConnectionsDrained"],
            },
            new("Roll a release back, if it opts in", "guides/releases.md#automatic-rollback")
            {
                Evidence =
                    "Its pods crash, do not start, or fail requests that the old ones served, while no node is failing",
                Check = "Its available pods stay until the old ones are available",
                WayBack = "Remove the annotation, or change the template",
                Deadline =
                    "A release is watched until 5 minutes after its rollout; other failures defer the verdict by 30 minutes at most",
                StopsInPause = true,
                OptOut = "Off without `trireme.dev/auto-rollback: \"true\"`",
                Events = ["RolledBack", "RollbackDeferred", "ReleaseNotJudged"],
            },
            new("Eject a replica from the ingress", "concepts/ingress-ejection.md")
            {
                Evidence = "It fails requests that its siblings serve, and half of the pods stay",
                Check = "Trial requests",
                WayBack = "It returns early if the others fail",
                Deadline = "It returns once it passes ten trials, or after 2 minutes without requests",
                StopsInPause = false,
                Switch = FailoverSwitch.IngressEjection,
                Events = ["ReplicaEjected"],
            },
            new("Retry a request on another replica", "concepts/ingress-ejection.md#retries")
            {
                Evidence =
                    "A GET, HEAD or OPTIONS failed on a pod that is unreachable, terminates or fails what its siblings serve",
                Check = "The other replica's answer",
                WayBack = "None",
                Deadline = "Two retries, within a budget",
                StopsInPause = false,
                Switch = FailoverSwitch.IngressRetries,
                OptOut = "`retry: {attempts: 0}` or `proxy-next-upstream: \"off\"` on a route",
                Events = ["RequestsRetried"],
                IsCounted = true,
            },
            new("Avoid a node's endpoints", "concepts/network.md#failed-nodes")
            {
                Evidence = "Its proxy and kubelet are both silent for 1 s, or the path to its pods is broken",
                Check = "Probes continue",
                WayBack = "Used again after a hold-down",
                Deadline = "Traffic returns 1 to 16 s after the node answers",
                StopsInPause = false,
                Switch = FailoverSwitch.EndpointAvoidance,
                Events = ["EndpointsAvoided"],
            },
            new("Reset connections to a dead backend", "concepts/network.md#connections-to-dead-backends")
            {
                Evidence =
                    "Its node has been unreachable for 3 s; or it has left the Service, is no running pod and does not answer",
                Check = "Remaining connections are listed again",
                WayBack = "Clients reconnect",
                Deadline = "2.5 s for the probe",
                StopsInPause = false,
                Switch = FailoverSwitch.ConnectionResets,
                Events = ["ConnectionsReset"],
                IsCounted = true,
            },
            new("Mount a volume again", "guides/storage.md#failed-volumes")
            {
                Evidence =
                    "In two probes it is stale, failing or newly read-only, or its Ceph client is dead or blocklisted",
                Check = "The new mount is probed; backoff up to 10 minutes",
                WayBack = "Synced data is kept",
                Deadline =
                    "Its pods get their grace period, except on a replicated volume. They start when the mount works",
                StopsInPause = true,
                Switch = FailoverSwitch.VolumeRemounts,
                OptOut = "`safe-to-evict: \"false\"`, except on a replicated volume",
                Events = ["VolumeFailed"],
            },
            new("Pull an image from another node", "concepts/image-mirror.md")
            {
                Evidence = "The registry fails, or is silent for 3 s",
                Check = "The image's digest",
                WayBack = "The next pull asks the registry",
                Deadline = "The registry's pull continues, and wins if it answers first",
                StopsInPause = false,
                Switch = FailoverSwitch.PeerImages,
                OptOut = "`imageMirror: false`",
                Events = ["PulledFromMirror"],
            },
            new("Evict a pod for memory, disk or PIDs", "guides/resources.md")
            {
                Evidence = "The node is below a threshold, or the pod is above its storage limit",
                Check = "The node is measured again",
                WayBack = "Its controller recreates it",
                Deadline = "30 s for its resources to be freed",
                StopsInPause = false,
                OptOut = "Lower `evictionMemory` and `evictionDisk`",
                Events = ["Evicted"],
            },
            new("Evict a pod for a device taint", "guides/resource-claims.md")
            {
                Evidence = "A device of its ResourceClaim has a `NoExecute` taint",
                Check = "None",
                WayBack = "Its controller recreates it",
                Deadline = NoWait,
                StopsInPause = false,
                OptOut = "A toleration in the ResourceClaim",
                Events = ["DeviceTaintManagerEviction"],
            },
            new("Stop pods when the machine shuts down", "guides/nodes.md#drain-and-reboot")
            {
                Evidence = "logind announces a shutdown or reboot",
                Check = "The pods have ended and their volumes are unmounted",
                WayBack = "Their controllers recreate them",
                Deadline = "Each pod's grace period, up to 5 minutes; then half of that for critical pods",
                StopsInPause = false,
                OptOut = "`--shutdown-grace-period=0` in `kubeletArgs`",
                Events = ["NodeShutdown", "GracePeriodShortened"],
            },
            new("Preempt a pod", "guides/resources.md#when-no-node-has-room")
            {
                Evidence = "A pod of higher priority fits nowhere else",
                Check = "That pod is scheduled",
                WayBack = "Its controller recreates it",
                Deadline = "The pod's grace period",
                StopsInPause = false,
                OptOut = "`preemptionPolicy: Never` in the higher PriorityClass",
                Events = ["Preempted"],
            },
            new("Back up a volume, which can freeze its pods", "guides/volume-backups.md")
            {
                Evidence = "Its backup is due",
                Check = "A copy that may be torn is marked",
                WayBack = "The pods thaw even if the kubelet dies",
                Deadline = "A freeze lasts 3 s, or up to a minute if the claim allows",
                StopsInPause = false,
                OptOut = "`trireme.dev/backup-freeze: \"0\"` or `snapshotInterval: 0`",
                Events = ["BackedUp"],
            },
            new("Reboot a machine", "guides/reboots.md#automatic-reboots")
            {
                Evidence = "`/run/reboot-required` or a newer kernel, an open `rebootWindow` and healthy machines",
                Check = "Boot ID; health of the machine, workloads and Ceph",
                WayBack = "A failed drain is uncordoned; any failure suspends further reboots",
                Deadline = "15 minutes for each phase",
                StopsInPause = true,
                IsGated = true,
                OptOut = "Off without `rebootWindow`",
                Events = ["RebootDraining", "RebootActing", "RebootDone", "RebootSkipped"],
                Journal = ["Reboot"],
            },
        ];
}
