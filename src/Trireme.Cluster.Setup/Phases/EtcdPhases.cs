using System.Globalization;
using System.Net;
using Trireme.Api;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Supervision;

namespace Trireme.Cluster.Phases;

/// <summary>The first member of a new store, and what people do to one that is there.</summary>
internal static class EtcdPhases
{
    private static readonly TimeSpan s_poll = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan s_patience = PhaseContext.StartupTimeout;

    /// <summary>Prepares the first member of a new store.</summary>
    public static Phase Bootstrap() => new(
        "etcd",
        "the first etcd member is configured",
        context => [$"make this machine the first etcd member, with data in {context.Directory.Etcd}"],
        async (context, cancellationToken) =>
        {
            await EtcdJoinPhase.MeasureAsync(context, [], cancellationToken);
            context.Update(config =>
            {
                var name = MemberName.For(config.Name, MachineIdentity.EnsureId(context.Directory));
                return config.EtcdMember.Length > 0 ? config : config with
                {
                    EtcdMember = name,
                    EtcdInitialCluster = $"{name}={EtcdAddresses.PeerUrl(config.AdvertiseAddress).GetLeftPart(UriPartial.Authority)}",
                };
            });
            PrivateFile.CreateDirectory(context.Directory.Etcd);
        });

    /// <summary>Waits for the first member, and notes that its store exists from now on.</summary>
    public static Phase Confirm() => new(
        "etcd-confirm",
        "the etcd cluster exists and will not be created again",
        _ => ["wait for the etcd member and record that its cluster exists"],
        async (context, cancellationToken) =>
        {
            using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { Timeout = TimeSpan.FromSeconds(2) };
            var url = new Uri($"http://127.0.0.1:{Ports.EtcdMetrics}/health");
            var start = context.Time.GetTimestamp();
            while (!await IsHealthyAsync(http, url, cancellationToken))
            {
                if (context.Time.GetElapsedTime(start) > s_patience)
                {
                    throw new PhaseException(
                        string.Create(CultureInfo.InvariantCulture, $"The etcd member is not healthy after {s_patience.TotalSeconds:0} s (see {context.Directory.LogOf(MachineComponents.Etcd)})"));
                }

                await Task.Delay(s_poll, context.Time, cancellationToken);
            }

            context.Update(config => config with { EtcdJoinsExisting = true });
            MemberData.Promise(context.Directory);
        });

    /// <summary>Removes the member of a machine that is lost for good, so that it is no longer counted, or that others can join.</summary>
    public static Phase Remove() => new(
        "etcd-remove",
        "a lost etcd member is removed",
        context => [$"remove the etcd member {context.Member ?? "given by --member"} if it is down and the others keep a quorum"],
        async (context, cancellationToken) =>
        {
            var name = context.Member ?? throw new PhaseException("--member is required: run 'trireme status' to list the members");
            using var members = EtcdMembers.Connect(context.Directory, context.Config.AdvertiseAddress, context.Time);
            await SnapshotBefore.TakeAsync(context, $"the removal of {name}", cancellationToken);
            var gone = await new MemberRemoval(context.Gate().Guard(members, "trireme etcd remove-member"), context.Time, context.Logger)
                .RemoveLostAsync(name, MachineIdentity.ReadId(context.Directory), text => context.Say($"[etcd-remove] {text}"), cancellationToken);
            if (gone.IsStarted)
            {
                var node = MemberName.MachineNameOf(gone.Name);
                context.Say($"[etcd-remove] the cluster may still list Node {node}: remove it with 'kubectl delete node {node}'");
            }
        });

    /// <summary>Makes room in the store at once, and whether it is needed or not.</summary>
    public static Phase Defragment() => new(
        "etcd-defragment",
        "the etcd databases are defragmented",
        _ => ["defragment the etcd members one at a time, the leader last; if etcd is over its quota, also compact its history and clear the NOSPACE alarm"],
        async (context, cancellationToken) =>
        {
            try
            {
                using var client = EtcdMembers.CreateClient(context.Directory, KnownEndpoints.Load(context.Directory).Members(context.Config.AdvertiseAddress), context.Time);
                await context.Readiness.ReadAsync(async stop => await client.MemberListAsync(linearizable: true, stop), cancellationToken);
                using var machines = new Diagnostics.MachineClient(context.Directory, context.Time);
                var disks = new Diagnostics.MemberDisks(context.Directory, () => context.Config, machines);
                var skipped = await new StoreRoom(context.Config.EtcdQuotaBytes, ConnectGuarded, context.Time, context.Logger) { ReadDisk = disks.ReadAsync }
                    .MakeAsync(client, text => context.Say($"[etcd-defragment] {text}"), isAutomatic: false, cancellationToken);
                if (skipped.Count > 0)
                {
                    throw new PhaseException(SkippedMember.Describe(skipped));
                }
            }
            catch (Exception e) when (e is Storage.StoreUnavailableException or Storage.Etcd.Membership.EtcdRefusedException or MembershipException)
            {
                throw new PhaseException($"etcd defragmentation stopped: {e.Message}", e);
            }

            IEtcdMembers ConnectGuarded() =>
                context.Gate().Guard(EtcdMembers.Connect(context.Directory, context.Config.AdvertiseAddress, context.Time), "trireme etcd defrag");
        });

    /// <summary>Opens the way back to the minor version of etcd before the store's (https://etcd.io/docs/v3.6/downgrades/downgrade_3_6/).</summary>
    public static Phase Downgrade() => new(
        "etcd-downgrade",
        "etcd members can run the previous minor version",
        _ => ["take a snapshot, and convert every member's data to the format of the previous minor version"],
        async (context, cancellationToken) =>
        {
            using var members = EtcdMembers.Connect(context.Directory, context.Config.AdvertiseAddress, context.Time);
            var list = await context.Readiness.ListMembersAsync(members, cancellationToken);
            if (list.FirstOrDefault(m => !m.IsHealthy) is { } absent)
            {
                throw new PhaseException($"Cannot downgrade etcd while member {absent.Describe()} is not responding");
            }

            // By what runs, not by the data: run twice, it goes back once.
            var newest = list.Max(m => PackageVersion.Upstream(m.Status!.Version))!;
            if (newest < StoreVersions.FirstWithWayBack)
            {
                throw new PhaseException($"etcd {newest} does not support downgrades: restore an earlier snapshot with 'trireme restore --replace'");
            }

            var target = new Version(newest.Major, newest.Minor - 1);
            if (StoreVersions.OfData(list).Min() > target)
            {
                await SnapshotBefore.TakeAsync(context, $"the downgrade to etcd {target}", cancellationToken);
                await members.DowngradeAsync(target, cancellationToken);
            }

            for (var start = context.Time.GetTimestamp(); StoreVersions.OfData(await members.ListAsync(cancellationToken)).Count(v => v == target) < list.Count;)
            {
                if (context.Time.GetElapsedTime(start) > s_patience)
                {
                    throw new PhaseException("Some members have not converted their data yet: run this command again");
                }

                await Task.Delay(s_poll, context.Time, cancellationToken);
            }

            context.Say($"[etcd-downgrade] next, on one etcd member at a time, point 'engines' in config.yaml to etcd {target} and run 'trireme phase engines'");
        });

    private static async Task<bool> IsHealthyAsync(HttpClient http, Uri url, CancellationToken cancellationToken)
    {
        try
        {
            using var response = await http.GetAsync(url, cancellationToken);
            return response.StatusCode == HttpStatusCode.OK;
        }
        catch (Exception e) when (e is HttpRequestException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            return false;
        }
    }
}
