using System.Globalization;
using System.Net;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Supervision;

namespace Trireme.Cluster.Phases;

/// <summary>This machine's store member: the first one of a new store, or one more of a store that is there.</summary>
internal static class EtcdPhases
{
    private static readonly TimeSpan s_poll = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(60);

    // A joiner may stand behind several others, each of which takes a second or two, and behind a lost one, which is given up after five minutes.
    private static readonly TimeSpan s_joinPatience = TimeSpan.FromMinutes(10);

    /// <summary>Prepares the first member of a new store.</summary>
    public static Phase Bootstrap() => new(
        "etcd",
        "the first store member is configured",
        context => [$"make this machine the first store member, with data in {context.Directory.Etcd}"],
        (context, _) =>
        {
            context.Update(config =>
            {
                var name = MemberName.For(config.Name, MachineIdentity.EnsureId(context.Directory));
                return config.EtcdMember.Length > 0 ? config : config with
                {
                    EtcdMember = name,
                    EtcdInitialCluster = $"{name}={Format(EtcdAddresses.PeerUrl(config.AdvertiseAddress))}",
                };
            });
            PrivateFile.CreateDirectory(context.Directory.Etcd);
            return Task.CompletedTask;
        });

    /// <summary>Waits for the first member, and notes that its store exists from now on.</summary>
    public static Phase Confirm() => new(
        "etcd-confirm",
        "the store exists, and is never made a second time",
        _ => ["wait for the store member and note in config.yaml that the store exists"],
        async (context, cancellationToken) =>
        {
            using var http = new HttpClient { Timeout = TimeSpan.FromSeconds(2) };
            var url = new Uri($"http://127.0.0.1:{Ports.EtcdMetrics}/health");
            var start = context.Time.GetTimestamp();
            while (!await IsHealthyAsync(http, url, cancellationToken))
            {
                if (context.Time.GetElapsedTime(start) > s_patience)
                {
                    throw new PhaseException(
                        string.Create(CultureInfo.InvariantCulture, $"The store member is not healthy after {s_patience.TotalSeconds:0} s (see {context.Directory.LogOf(MachineComponents.Etcd)})"));
                }

                await Task.Delay(s_poll, context.Time, cancellationToken);
            }

            context.Update(config => config with { EtcdJoinsExisting = true });
            MemberData.Promise(context.Directory);
        });

    /// <summary>Adds this machine's member as a learner, starts it, and gives it its vote when it has caught up.</summary>
    public static Phase Join() => new(
        "etcd-join",
        "the store member votes",
        context => [$"add a store member at {EtcdAddresses.PeerUrl(context.Config.AdvertiseAddress)} as learner, start it, and promote it when it has caught up"],
        JoinAsync);

    /// <summary>Removes the member of a machine that is lost for good, so that it is no longer counted, or that others can join.</summary>
    public static Phase Remove() => new(
        "etcd-remove",
        "a lost store member is given up",
        context => [$"remove the store member {context.Member ?? "that --member names"}, if it is dead and the others go on without it"],
        async (context, cancellationToken) =>
        {
            var name = context.Member ?? throw new PhaseException("--member is missing: 'trireme status' names the members");
            using var members = EtcdMembers.Connect(context.Directory, context.Config.AdvertiseAddress, context.Time);
            await SnapshotBefore.TakeAsync(context, $"the removal of {name}", cancellationToken);
            var gone = await new MemberRemoval(members, context.Time, context.Logger)
                .RemoveLostAsync(name, MachineIdentity.ReadId(context.Directory), text => context.Say($"[etcd-remove] {text}"), cancellationToken);
            if (gone.IsStarted)
            {
                var node = MemberName.MachineNameOf(gone.Name);
                context.Say($"[etcd-remove] the cluster may still list Node {node}: 'kubectl delete node {node}' removes it");
            }
        });

    /// <summary>Makes room in the store at once, and whether it is needed or not.</summary>
    public static Phase Defragment() => new(
        "etcd-defragment",
        "the store's files are as small as they can be",
        _ => ["defragment the store's members one after the other, the leader last; if the store is full, compact its history before and let it take writes again"],
        async (context, cancellationToken) =>
        {
            try
            {
                using var client = EtcdMembers.CreateClient(context.Directory, KnownEndpoints.Load(context.Directory).Members(context.Config.AdvertiseAddress), context.Time);
                await new StoreRoom(context.Config.EtcdQuotaBytes, context.Time, context.Logger)
                    .MakeAsync(client, text => context.Say($"[etcd-defragment] {text}"), cancellationToken);
            }
            catch (Exception e) when (e is Storage.StoreUnavailableException or Storage.Etcd.Membership.EtcdRefusedException)
            {
                throw new PhaseException($"The store could not be tidied up: {e.Message}", e);
            }
        });

    private static async Task JoinAsync(PhaseContext context, CancellationToken cancellationToken)
    {
        var machine = new MachineRecord(MachineIdentity.EnsureId(context.Directory), EtcdAddresses.PeerUrl(context.Config.AdvertiseAddress));
        var name = MemberName.For(context.Config.Name, machine.MachineId);
        using var timeout = new CancellationTokenSource(s_joinPatience, context.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        var reason = "the store to answer";
        try
        {
            await FindSuccessorAsync(context, either.Token);
            using var members = EtcdMembers.Connect(context.Directory, Candidates(context), context.Time);
            var executor = new MembershipExecutor(members, context.Time, context.Logger)
            {
                Progress = text =>
                {
                    reason = text;
                    context.Say($"[etcd-join] waiting: {text}");
                },
            };
            if (MemberData.IsPresent(context.Directory) && !await executor.KnowsAsync(machine, either.Token))
            {
                await ComponentPhases.TellAsync(context, "stop", [MachineComponents.Etcd], either.Token);
                var former = MemberData.SetAside(context.Directory, context.Time.GetUtcNow());
                context.Say(
                    $"[etcd-join] the store does not know this machine: it was restored, or has given this member up. What the machine had of it is in {former}; remove it when nobody needs it");
            }

            if (!MemberData.IsPresent(context.Directory))
            {
                await EnterAsync(context, executor, machine, name, either.Token);
            }

            PrivateFile.CreateDirectory(context.Directory.Etcd);
            Remember(context.Directory, Candidates(context));
            await ComponentPhases.Start("etcd-start", MachineComponents.Etcd).Run(context, either.Token);
            await ComponentPhases.TellAsync(context, "start", [MachineComponents.Etcd], either.Token);
            var voting = await executor.PromoteAsync(machine, either.Token);
            MemberData.Promise(context.Directory);
            Remember(context.Directory, [.. voting.Where(m => !m.IsLearner).SelectMany(m => m.ClientUrls)]);
        }
        catch (OperationCanceledException) when (timeout.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            throw new PhaseException($"The store member could not join: still waiting for {reason} (see {context.Directory.LogOf(MachineComponents.Etcd)})");
        }
        catch (MembershipException e)
        {
            throw new PhaseException($"The store refused this machine's member: {e.Message}", e);
        }
    }

    /// <summary>Turns to the store that has taken the place of this machine's, if there is one: members of the former one would tell of that.</summary>
    private static async Task FindSuccessorAsync(PhaseContext context, CancellationToken cancellationToken)
    {
        var candidates = Candidates(context);
        using var client = EtcdMembers.CreateClient(context.Directory, candidates, context.Time);
        while (true)
        {
            if (await StoreSuccession.FindAsync(context.Directory, client, EtcdAddresses.ClientUrl(context.Config.AdvertiseAddress), candidates, cancellationToken) is { } successor)
            {
                Remember(context.Directory, [successor]);
                return;
            }

            if (!File.Exists(context.Directory.EtcdSuperseded))
            {
                return;
            }

            // The supervisor has seen it. Without data of its own this machine has nothing left to compare, else that store is only slow to answer.
            if (!MemberData.IsPresent(context.Directory))
            {
                Remember(context.Directory, [EtcdAddresses.ClientUrl(IPAddress.Parse((await File.ReadAllTextAsync(context.Directory.EtcdSuperseded, cancellationToken)).Trim()))]);
                return;
            }

            await Task.Delay(s_poll, context.Time, cancellationToken);
        }
    }

    private static async Task EnterAsync(PhaseContext context, MembershipExecutor executor, MachineRecord machine, string name, CancellationToken cancellationToken)
    {
        if (context.Engines.VersionOf(Engine.Etcd) is { } version && StoreVersions.WhyNot(version, await executor.ListAsync(machine, cancellationToken)) is { } reason)
        {
            throw new PhaseException(reason);
        }

        // A member whose data was deleted under it may still run, or be tried again at any moment.
        await ComponentPhases.TellAsync(context, "stop", [MachineComponents.Etcd], cancellationToken);
        var list = await executor.EnterAsync(machine, cancellationToken);
        MemberData.Forget(context.Directory);
        context.Update(config => config with
        {
            EtcdMember = name,
            EtcdJoinsExisting = true,
            EtcdInitialCluster = string.Join(',', list.SelectMany(m => m.PeerUrls.Select(u => $"{(m.HasPeerUrl(machine.PeerUrl) ? name : m.Name)}={Format(u)}"))),
        });
    }

    private static List<Uri> Candidates(PhaseContext context)
    {
        var known = KnownEndpoints.Load(context.Directory);

        // First what was said on the command line: when all machines have new addresses, what is known leads nowhere.
        return [.. context.Servers.Select(s => IPAddress.TryParse(s.Host, out var given) ? EtcdAddresses.ClientUrl(given) : null).OfType<Uri>()
            .Concat(known.EtcdServers.Select(e => new Uri(e)))
            .Concat(known.ApiServerAddresses().Where(a => !a.Address.Equals(context.Config.AdvertiseAddress) && !a.Address.Equals(context.Config.VirtualIP))
            .Select(a => EtcdAddresses.ClientUrl(a.Address)))
            .Distinct()];
    }

    private static void Remember(MachineDirectory directory, IReadOnlyList<Uri> members)
    {
        if (members.Count > 0)
        {
            (KnownEndpoints.Load(directory) with { EtcdServers = [.. members.Select(Format).Order(StringComparer.Ordinal)] }).Save(directory);
        }
    }

    private static string Format(Uri url) => url.GetLeftPart(UriPartial.Authority);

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
