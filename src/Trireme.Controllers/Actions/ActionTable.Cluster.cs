namespace Trireme.Controllers.Actions;

public static partial class ActionTable
{
    /// <summary>The actions that maintain Trireme's own components, storage and network.</summary>
    public static IReadOnlyList<AutomaticAction> OnCluster =>
        [
            new("Restart a component", "guides/troubleshooting.md")
            {
                Evidence = "Its process exited",
                Check = "Monitored, with backoff",
                WayBack = "Not needed",
                Deadline = "Backoff up to 10 s",
                StopsInPause = false,
            },
            new("Restart a hung component", "guides/container-runtime.md#hung-components")
            {
                Evidence = "No answer for 20 s, or a stuck loop, while it waits for neither CPU nor disk",
                Check = "Probes continue; backoff up to 5 minutes",
                WayBack = "Not needed",
                Deadline = NoWait,
                StopsInPause = true,
                Events = ["ComponentRestarted"],
                Journal = ["RestartComponent"],
            },
            new("Restart etcd", "guides/etcd.md")
            {
                Evidence =
                    "Three failed peer port probes while its metrics respond. Probes run every 10 s while a connection waits to be accepted, otherwise every 5 minutes",
                Check = "Member health; backoff up to an hour",
                WayBack = "Data is kept",
                Deadline = GateDeadline,
                StopsInPause = true,
                IsGated = true,
                Journal = ["Restart"],
            },
            new("Defragment", "guides/etcd.md")
            {
                Evidence = "Unused space in the database, and disk space for its copy",
                Check = "Member health",
                WayBack = "Not needed",
                Deadline = GateDeadline,
                StopsInPause = true,
                IsGated = true,
                Journal = ["Defragment"],
            },
            new("Move leadership", "guides/etcd.md")
            {
                Evidence = "The leader is a witness, has a slow disk, or differs from a restarting member",
                Check = "etcd confirms",
                WayBack = "Not needed",
                Deadline = GateDeadline,
                StopsInPause = true,
                IsGated = true,
                Journal = ["MoveLeader"],
            },
            new("Rejoin a member", "guides/etcd.md#corrupted-or-lost-member-data")
            {
                Evidence = "Two failed starts or comparisons, and a majority that agrees without it",
                Check = "Hash comparison",
                WayBack = "`former/etcd-damaged`, manually",
                Deadline = GateDeadline,
                StopsInPause = true,
                IsGated = true,
                Journal = ["Rejoin"],
            },
            new("Start etcd without its corruption check", "guides/etcd.md")
            {
                Evidence = "No peer serves; or two failed starts, and the other voters disagree",
                Check = "Hash comparison",
                WayBack = "Data is kept",
                Deadline = "1 minute to start",
                StopsInPause = false,
                Journal = ["CompareMembers"],
            },
            new("Replace a voter", "guides/etcd.md")
            {
                Evidence = "A quorum has missed it for `replaceAfter`",
                Check = "Hash comparison",
                WayBack = "Safety snapshot; it returns as a standby",
                Deadline = GateDeadline,
                StopsInPause = true,
                IsGated = true,
                OptOut = "`replaceAfter` delays it",
                Events = ["StoreMemberGivenUp"],
                Journal = ["Remove", "Join"],
            },
            new("Remove a sixth voter or rebalance zones", "guides/etcd.md")
            {
                Evidence = "Member list and zones",
                Check = "Member list",
                WayBack = "It becomes a standby",
                Deadline = GateDeadline,
                StopsInPause = true,
                IsGated = true,
                Events = ["StorePlaceChanged"],
                Journal = ["Remove", "StandBy"],
            },
            new("Promote a learner or update its peer URL", "guides/etcd.md")
            {
                Evidence = "A quorum's member list; the learner has caught up",
                Check = "Member list",
                WayBack = "The URL follows the address; promotion is final",
                Deadline = NoWait,
                StopsInPause = false,
            },
            new("Stop a member after a restore", "guides/disaster-recovery.md")
            {
                Evidence = "A restored etcd with the same CA has a leader",
                Check = "It stays stopped",
                WayBack = "Data is kept",
                Deadline = NoWait,
                StopsInPause = false,
                Journal = ["StopMember"],
            },
            new("Reset etcd peer connections", "guides/etcd.md")
            {
                Evidence = "Nothing received for 5 s",
                Check = "The sockets are closed",
                WayBack = "etcd reconnects",
                Deadline = NoWait,
                StopsInPause = false,
                Journal = ["ResetPeerStreams"],
            },
            new("Restart a standby's API server", "guides/etcd.md")
            {
                Evidence = "Members changed, and it is unready for 5 s despite quorum",
                Check = "Ready within 30 s",
                WayBack = "Only once per change",
                Deadline = "30 s",
                StopsInPause = true,
                Journal = ["RestartApiServer"],
            },
            new("Adopt an address", "guides/nodes.md#change-an-ip-address")
            {
                Evidence = "Interface and peer checks",
                Check = "Healthy member or ready API",
                WayBack = "Returns to the old address",
                Deadline = "The old address can return after 30 s of failed checks",
                StopsInPause = false,
                Journal = ["AdoptAddress", "VerifyAddress", "RestoreAddress"],
            },
            new("Add a discovered server, or redirect etcd traffic to it", "guides/nodes.md")
            {
                Evidence = "No quorum or API; its certificate is valid",
                Check = "Probes",
                WayBack = "Known servers are kept; redirects are temporary",
                Deadline = NoWait,
                StopsInPause = false,
            },
            new("Forget an API server address", "guides/nodes.md")
            {
                Evidence = "Unreachable, and on no server's Node",
                Check = "Server list",
                WayBack = "Learned again when listed",
                Deadline = NoWait,
                StopsInPause = false,
            },
            new("Undo a machine's upgrade", "guides/upgrades.md")
            {
                Evidence = "The new binary fails its health check",
                Check = "The machine's health",
                WayBack = "Upgrade again",
                Deadline = NoWait,
                StopsInPause = false,
                Events = ["UpgradeReverted"],
                Journal = ["Rollback"],
            },
            new("Replace a Ceph monitor", "decisions/ceph-membership.md#changes-and-failures")
            {
                Evidence = "Out of quorum for 10 minutes, a new address, or a new zone",
                Check = "The new monitor joins the quorum",
                WayBack = "Its data is kept in `ceph/mon.removed`",
                Deadline = GateDeadline,
                StopsInPause = true,
                IsGated = true,
                Journal = ["Storage"],
            },
            new("Cut one of two sides off", "guides/two-sides.md#when-the-sides-lose-each-other")
            {
                Evidence =
                    "Both sides reach the witness but not each other, or one finds Ceph's ports on the other blocked",
                Check = "If the winner forms no quorum or lacks current data for 20 s, the sides swap",
                WayBack = "It ends when the link works or the winner fails; its rules expire after 10 s",
                Deadline = "30 s after the link is back, and up to 8 minutes after relapses",
                StopsInPause = true,
                Journal = ["ChooseSide"],
            },
            new("Restart a Ceph daemon", "decisions/ceph-membership.md")
            {
                Evidence = "Its binary was replaced, Ceph is healthy, and no storage node is cordoned",
                Check = "The next waits until Ceph is healthy",
                WayBack = "None; a failure stops the update",
                Deadline = GateDeadline,
                StopsInPause = true,
                IsGated = true,
                Journal = ["Storage"],
            },
            new("Purge an OSD", "decisions/ceph-membership.md")
            {
                Evidence = "Its machine no longer has it, and all data has all its copies elsewhere",
                Check = "Health report",
                WayBack = "Add a disk",
                Deadline = GateDeadline,
                StopsInPause = true,
                IsGated = true,
                Journal = ["Storage"],
            },
            new("Suspend an OSD", "guides/replicated-storage.md#partial-failures")
            {
                Evidence = "It flaps, hangs or is slow, and its data is not needed",
                Check = "It returns early if its data is needed",
                WayBack = "`ceph osd unset-group noup osd.N`",
                Deadline = "1 minute, and longer after each relapse",
                StopsInPause = true,
                IsGated = true,
                Journal = ["Storage"],
            },
            new("Scrub damaged data again", "guides/replicated-storage.md#damaged-data")
            {
                Evidence = "A placement group is inconsistent, and Ceph has no checksums that show why",
                Check = "Its findings decide on a repair",
                WayBack = "Not needed: it only reads",
                Deadline = "It is repeated after an hour",
                StopsInPause = false,
            },
            new("Repair damaged data in Ceph", "guides/replicated-storage.md#damaged-data")
            {
                Evidence = "A deep scrub shows an error on each bad copy, and equal checksums on the others",
                Check = "Ceph verifies the result; storage is degraded until then",
                WayBack = "Backups",
                Deadline = "It is repeated after an hour",
                StopsInPause = true,
                IsGated = true,
                Journal = ["Storage"],
            },
            new("Restart Ceph on a machine", "guides/container-runtime.md#hung-components")
            {
                Evidence = "Its clock was set back by over 20 s while the daemons ran",
                Check = "Probes continue; backoff up to 5 minutes",
                WayBack = "Not needed",
                Deadline = NoWait,
                StopsInPause = true,
                Journal = ["RestartComponent"],
            },
            new("Kill a Ceph monitor on a hung disk", "guides/container-runtime.md#hung-components")
            {
                Evidence =
                    "One disk operation has taken 20 s, and a consistent read shows the node tainted for its disk",
                Check = "Probes continue; backoff up to 5 minutes",
                WayBack = "It starts again when the disk works",
                Deadline = NoWait,
                StopsInPause = true,
                Journal = ["RestartComponent"],
            },
            new("Stop a Ceph monitor for its clock", "decisions/ceph-membership.md#wrong-clocks")
            {
                Evidence = "Its clock is over 1 s from those of the other monitors, which agree and are in the quorum",
                Check = "The others have a quorum within 12 s",
                WayBack = "It starts when the clocks agree, or the others lose their quorum",
                Deadline = "12 s for the others' quorum",
                StopsInPause = true,
                Journal = ["HoldMonitor"],
            },
            new("Renew a Ceph daemon's keys", "decisions/ceph-membership.md#wrong-clocks")
            {
                Evidence = "It logs that it lacks the key of a client's ticket",
                Check = "It refuses no ticket for 5 s",
                WayBack = "The temporary setting is removed",
                Deadline = NoWait,
                StopsInPause = false,
            },
            new("Reset connections to Ceph", "decisions/ceph-membership.md")
            {
                Evidence = "The machine no longer has their source address",
                Check = "Volumes are probed",
                WayBack = "The clients reconnect",
                Deadline = NoWait,
                StopsInPause = false,
            },
            new("Evict a dead CephFS client", "decisions/ceph-membership.md#takeover-of-cephfs")
            {
                Evidence =
                    "A takeover keeps waiting for it, and its machine is silent or its Ceph manager was replaced",
                Check = "It is evicted again while the takeover awaits it",
                WayBack = "Its volume is mounted again; a manager opens new sessions",
                Deadline = NoWait,
                StopsInPause = false,
            },
            new("Revoke a node's Ceph keys", "decisions/ceph-membership.md")
            {
                Evidence = "Its Node has been missing for a minute, or a new machine has its name",
                Check = "Ceph's list of keys",
                WayBack = "A returning node gets new keys",
                Deadline = NoWait,
                StopsInPause = false,
            },
            new("Give up the virtual IP for a dead ingress", "concepts/topologies.md#virtual-ip-and-api-endpoint")
            {
                Evidence = "Its EndpointSlice and its own probe fail, and another server's ingress is ready",
                Check = "The API answers at the address",
                WayBack = "The server takes the address back",
                Deadline = NoWait,
                StopsInPause = false,
                OptOut = "Off without `virtualIP`",
            },
            new("Release the virtual IP or BGP routes", "concepts/topologies.md")
            {
                Evidence = "No ready API server, or no proxy",
                Check = "Probes",
                WayBack = "Resumed when healthy",
                Deadline = NoWait,
                StopsInPause = false,
                OptOut = "Off without `virtualIP` and `bgpPeers`",
            },
            new("Move a floating IP", "guides/rented-machines.md#floating-ip")
            {
                Evidence = "A quorum gave this server the Lease, and the rate limit allows it",
                Check = "The program's exit code; it is repeated",
                WayBack = "Another server tries",
                Deadline = "2 minutes for the program",
                StopsInPause = false,
                OptOut = "Off without `virtualIPProgram`",
                Journal = ["MoveVirtualIP"],
            },
            new("Move a load balancer address", "concepts/network.md")
            {
                Evidence = "Its holder is silent, or cannot serve it",
                Check = "Heartbeats continue",
                WayBack = "Another election",
                Deadline = NoWait,
                StopsInPause = false,
                OptOut = "`disable: load-balancer`",
            },
            new("Use tunnels within a subnet", "concepts/network.md#pod-network")
            {
                Evidence = "A neighbour answers, but its pods never have",
                Check = "A tunnel is used only while it answers",
                WayBack = "Set `overlay` to `never` and back",
                Deadline = NoWait,
                StopsInPause = false,
                OptOut = "`overlay: never`",
            },
            new("Relay around a broken link", "concepts/network.md#broken-paths")
            {
                Evidence = "Two nodes lose each other, and a third reaches both",
                Check = "Probes continue",
                WayBack = "The direct route returns with the link",
                Deadline = NoWait,
                StopsInPause = false,
            },
            new("Shrink TCP segments", "concepts/network.md#broken-paths")
            {
                Evidence = "Full-sized probes are lost, and small ones pass",
                Check = "Probes continue",
                WayBack = "Undone when large packets pass",
                Deadline = NoWait,
                StopsInPause = false,
            },
            new("Probe disks, volumes and the runtime", "concepts/node-health.md")
            {
                Evidence = "Periodic; a test pod follows failed starts",
                Check = "Findings become node conditions",
                WayBack = "Not needed",
                Deadline = "2 minutes for the data disk or a test pod, 30 s for a volume",
                StopsInPause = false,
            },
            new("Renew certificates", "guides/certificates.md")
            {
                Evidence = "Missing, outdated or expiring; the clock is plausible",
                Check = "Periodic inspection",
                WayBack = "None",
                Deadline = NoWait,
                StopsInPause = false,
            },
            new("Take and prune backups", "guides/backup-restore.md")
            {
                Evidence = "`snapshotInterval` has passed",
                Check = "Restore tests",
                WayBack = "None for a pruned backup",
                Deadline = "An overdue snapshot raises an alert",
                StopsInPause = false,
                OptOut = "`snapshotInterval: 0`",
            },
            new("Delete the oldest local snapshot early", "guides/resources.md#snapshots-defragmentation-and-upgrades")
            {
                Evidence = "The data disk is nearly full, and holds over three snapshots",
                Check = "Only a snapshot that has passed its test replaces a good one",
                WayBack = "None; three snapshots stay",
                Deadline = NoWait,
                StopsInPause = false,
                OptOut = "A working `snapshotTarget`",
            },
            new("Delete unused images, image copies and rotated logs", "guides/resources.md#the-disk-budget")
            {
                Evidence = "Something more important needs their disk space; logs go only if that prevents an eviction",
                Check = "The disk is measured after each deletion",
                WayBack =
                    "Images are pulled and copied again; none for logs, or for an imported image that a newer import has replaced",
                Deadline = NoWait,
                StopsInPause = false,
            },
            new("Keep and erase the trash", "decisions/trash.md")
            {
                Evidence = "Something was deleted; later, its time has passed or space is short",
                Check = "`trireme trash list`",
                WayBack = "Backups",
                Deadline = "`trashRetention`",
                StopsInPause = false,
                OptOut = "`trashRetention: 0`",
            },
            new("Restore required objects, files and network state", "concepts/reconciliation.md")
            {
                Evidence = "They are missing or changed",
                Check = "The next comparison",
                WayBack = "None",
                Deadline = NoWait,
                StopsInPause = false,
                OptOut = "`disable`, `reconcileNetwork: false`",
            },
            new("Send notifications", "guides/notifications.md")
            {
                Evidence = "A problem outlasts its delay",
                Check = "The receiver's answer",
                WayBack = "A notice follows when it ends",
                Deadline = NoWait,
                StopsInPause = false,
                OptOut = "Off without a receiver; `trireme.dev/notify: \"false\"` on a namespace",
            },
            new("Record the timeline", "guides/why.md")
            {
                Evidence = "Something failed or changed",
                Check = "Failed writes are repeated",
                WayBack = "Entries expire after seven days",
                Deadline = NoWait,
                StopsInPause = false,
                OptOut = "`--controllers=*,-timeline`",
            },
        ];
}
