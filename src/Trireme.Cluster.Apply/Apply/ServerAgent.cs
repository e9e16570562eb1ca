using System.Net;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Drains;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Phases;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Recovery;
using Trireme.Cluster.Reporting;
using Trireme.Cluster.Sections;
using Trireme.Cluster.Snapshots;
using Trireme.Cluster.Upgrades;

namespace Trireme.Cluster.Apply;

/// <summary>The requests that a server answers for its cluster. The workstation needs no route to the API.</summary>
internal sealed class ServerAgent(PhaseContext context)
{
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan s_surveyTimeout = TimeSpan.FromSeconds(15);

    private SectionContext Sections => new(context.Admin(), context.Directory, context.Time, context.Say);

    public async Task<AgentReply> RunAsync(AgentRequest request, CancellationToken stop)
    {
        switch (request.Action)
        {
            case AgentAction.Survey:
                var cluster = await SurveyAsync(stop);
                var state = await context.Readiness.ReadAsync(token => LiveState.ReadAsync(Sections, token), stop);
                var recovery = await context.Readiness.ReadAsync(
                    token => RecoveryRecord.ReadAsync(context.Admin(), context.Directory, token),
                    stop
                );
                return new()
                {
                    Cluster = cluster with
                    {
                        State = state,
                        Recovery = recovery?.Stage,
                        RestoredFrom = recovery?.Snapshot,
                    },
                };
            case AgentAction.Refill:
                await new SiteRefill(context, request.Source!).RunAsync(stop);
                break;
            case AgentAction.Credentials:
                return new() { Credentials = await CredentialsAsync(stop) };
            case AgentAction.InviteWorkers or AgentAction.InviteServers:
                return new() { Invitation = await InviteAsync(request.Action == AgentAction.InviteServers, stop) };
            case AgentAction.Revoke:
                await RevokeAsync(request.Invitation!.Token.Split('.')[0], stop);
                break;
            case AgentAction.Drain:
                await DrainAsync(context.Member!, stop);
                break;
            case AgentAction.Forget:
                await ForgetAsync(context.Member!, stop);
                break;
            case AgentAction.Wait:
                await WaitAsync(request.Machines, stop);
                break;
            case AgentAction.Update:
                await LiveState.UpdateAsync(Sections, request.Values!, stop);
                break;
            case AgentAction.Record:
                await LiveState.RecordAsync(Sections, request.Record!, stop);
                break;
        }

        return new();
    }

    /// <summary>Deletes a join token, and with it the CAs that were uploaded for it.</summary>
    public Task RevokeAsync(string id, CancellationToken stop) =>
        ApiRetry.RunAsync(token => new TokenStore(context.Admin()).DeleteAsync(id, token), context.Time, stop);

    private async Task<string> ClusterIdAsync(CancellationToken stop)
    {
        var system = await ApiRetry.RunAsync(
            token => context.Admin().GetAsync<Namespace>(null, JoinMaterial.System, token),
            context.Time,
            stop,
            s_surveyTimeout
        );
        return system.Metadata.Uid!;
    }

    private async Task<ClusterFacts> SurveyAsync(CancellationToken stop)
    {
        var id = await ClusterIdAsync(stop);
        var reader = new UpgradePlanReader(context.Admin(), context.Directory, context.Config, context.Time);

        // The survey leaves out witnesses whose architecture the target lacks.
        var own = new MachinePrograms(context.Directory).This;
        var target = new UpgradeTarget(own)
        {
            Builds = new[] { "amd64", "arm64" }.ToDictionary(name => name, _ => own),
        };
        var wait = new ReadinessWait(context.Time, context.Say, s_surveyTimeout);
        var (reported, _) = await wait.ReadAsync(token => reader.SurveyAsync(target, token), stop);
        var machines = await PollAsync(found => found.Count > 0, s_surveyTimeout, stop);
        return machines.Count == 0
            ? throw new PhaseException("the API is down or etcd has no quorum")
            : new(id, machines.ConvertAll(machine => machine with { Binaries = BinariesOf(machine.Name) }));

        List<ProgramId> BinariesOf(string name) =>
            [
                .. reported
                    .Where(machine => machine.Name == name)
                    .SelectMany(machine => new[] { machine.Report?.ControlPlane, machine.Report?.Node })
                    .OfType<ProgramId>(),
            ];
    }

    /// <returns>No machines if the answer would be partial or stale.</returns>
    private async Task<List<ClusterMachine>> MachinesAsync(CancellationToken stop)
    {
        var status = await new ClusterStatusReader(context.Admin(), context.Directory, context.Time).ReadAsync(stop);
        if (status.Nodes.Count == 0 || (context.Config.HoldsStore && status.Quorum is not { Margin: >= 0 }))
        {
            return [];
        }

        var members = status.Members.Where(member => context.Config.HoldsStore && member.Machine.Length > 0).ToList();
        var needsOtherNetwork = !context.Config.Runs(BuiltIn.PodNetwork);
        var nodes = status.Nodes.Select(node => new ClusterMachine(
            node.Name,
            node.Address,
            node.Ready || (needsOtherNetwork && node.AwaitsPodNetwork)
        ));
        var witnesses = members.Select(member => new ClusterMachine(
            member.Machine,
            new Uri(member.PeerUrls[0]).IdnHost,
            member.Healthy
        ));
        return [.. nodes.Concat(witnesses).DistinctBy(machine => machine.Name)];
    }

    private async Task<List<ClusterMachine>> PollAsync(
        Func<List<ClusterMachine>, bool> isDone,
        TimeSpan timeout,
        CancellationToken stop
    )
    {
        var start = context.Time.GetTimestamp();
        while (true)
        {
            var machines = await MachinesAsync(stop);
            if (isDone(machines) || context.Time.GetElapsedTime(start) > timeout)
            {
                return machines;
            }

            await Task.Delay(s_pollInterval, context.Time, stop);
        }
    }

    private async Task<ClusterCredentials> CredentialsAsync(CancellationToken stop)
    {
        var servers = new ListOptions { LabelSelector = WellKnownLabels.ControlPlane };
        var nodes = await ApiRetry.RunAsync(
            token => context.Admin().ListAsync<Node>(null, servers, token),
            context.Time,
            stop
        );
        var urls = nodes
            .Items.Select(node =>
                node.Status?.Addresses?.FirstOrDefault(address => address.Type == "InternalIP")?.Address
            )
            .Select(text => IPAddress.TryParse(text, out var address) ? MachineConfig.ApiServerUrl(address) : null)
            .OfType<Uri>();
        return new(
            await ClusterIdAsync(stop),
            await File.ReadAllTextAsync(context.Directory.AdminKubeconfig, stop),
            context.Config.ExternalEtcd.IsUsed ? null : RecoveryKey.Of(context.Pki).ToString(),
            [.. urls.Select(url => url.GetLeftPart(UriPartial.Authority))]
        );
    }

    private async Task<Invitation> InviteAsync(bool forServers, CancellationToken stop)
    {
        var hash = CertificateInspection.PublicKeyHash(context.Pki.PathOf("ca.crt"));
        if (forServers)
        {
            var key = CertificateKey.Create();
            var uploaded = await new AuthorityUpload(context.Admin(), context.Directory, context.Time).RunAsync(
                key,
                stop
            );
            return new(context.ServerUrls(), hash, uploaded.ToString(), key.ToString());
        }

        var token = BootstrapToken.Create();
        var expires = context.Time.GetUtcNow() + AuthorityUpload.Life;
        var tokens = new TokenStore(context.Admin());
        await ApiRetry.RunAsync(
            retry => tokens.AddAsync(token, expires, "Created by trireme cluster apply", retry),
            context.Time,
            stop
        );
        return new(context.ServerUrls(), hash, token.ToString(), null);
    }

    private async Task DrainAsync(string name, CancellationToken stop)
    {
        var (client, time) = (context.Admin(), context.Time);
        if (await ApiRetry.RunAsync(token => client.FindAsync<Node>(null, name, token), time, stop) is null)
        {
            return;
        }

        var cordon = Patch.Merge("""{"spec":{"unschedulable":true}}"""u8.ToArray());
        await ApiRetry.RunAsync(token => client.PatchAsync<Node>(null, name, cordon, null, token), time, stop);
        var drain = new NodeDrain(client, time);
        var plan = await ApiRetry.RunAsync(token => drain.PlanAsync(name, token), time, stop);
        var (start, previous) = (time.GetTimestamp(), "");
        while (await ApiRetry.RunAsync(StepAsync, time, stop) is { } obstacle)
        {
            if (time.GetElapsedTime(start) > TimeSpan.FromMinutes(15))
            {
                throw new PhaseException($"{name} is cordoned, but was not drained or removed: {obstacle}");
            }

            if (obstacle != previous)
            {
                context.Say(previous = obstacle);
            }

            await Task.Delay(s_pollInterval, time, stop);
        }

        async Task<string?> StepAsync(CancellationToken token) =>
            await drain.StepAsync(
                await client.GetAsync<Node>(null, name, token),
                plan,
                time.GetElapsedTime(start),
                token
            );
    }

    // The cluster itself must see that the machine is down: the host that was inspected may not be the one it knows.
    private async Task ForgetAsync(string name, CancellationToken stop)
    {
        var machines = await PollAsync(
            found => found.Count > 0 && !IsReady(found, name),
            TimeSpan.FromMinutes(2),
            stop
        );
        if (machines.Count == 0 || machines.Exists(machine => machine.Name == name))
        {
            await PhaseRunner.RunAsync(ReplacePhases.GiveUp(), context, stop);
        }
    }

    private async Task WaitAsync(IReadOnlyList<string> names, CancellationToken stop)
    {
        var machines = await PollAsync(found => names.All(name => IsReady(found, name)), TimeSpan.FromMinutes(5), stop);
        if (names.Where(name => !IsReady(machines, name)).ToList() is { Count: > 0 } late)
        {
            throw new PhaseException($"not Ready after 5 minutes: {string.Join(", ", late)}. See 'trireme logs' there");
        }
    }

    private static bool IsReady(List<ClusterMachine> machines, string name) =>
        machines.Exists(machine => machine.Name == name && machine.IsReady);
}
