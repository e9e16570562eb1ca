using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Supervision;
using Trireme.Cluster.Supervision.Control;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Cluster.Upgrades;

namespace Trireme.Cluster.Phases;

/// <summary>The engines that Trireme runs and did not write: it brings sound ones itself, and on a machine that is set up takes them into use.</summary>
internal static class EnginesPhase
{
    public static Phase Create() => new("engines", "etcd, containerd and their dependencies are installed", Plan, RunAsync);

    private static IEnumerable<string> Plan(PhaseContext context)
    {
        var provision = context.Provision();
        yield return provision.WillInstall
            ? $"install {provision.FindBundle()?.Set.Describe()} in {context.Engines.Folder.Root}"
            : $"use {string.Join(", ", provision.Needed.Select(e => $"{e.Name} {context.Engines.VersionOf(e)}".Trim()))}";
    }

    private static async Task RunAsync(PhaseContext context, CancellationToken cancellationToken)
    {
        // Of engines that are there preflight has said what is wrong with them.
        var provision = context.Provision();
        var known = !provision.WillInstall;
        if (!known)
        {
            provision = provision with { MemberEtcd = EngineInstaller.MemberEtcdOf(context.Directory, context.Config) };
        }

        foreach (var note in (await provision.RunAsync(context.Time, text => context.Say($"[engines] {text}"), cancellationToken)).Where(_ => !known))
        {
            context.Say($"[engines] {note}");
        }

        if (ProcessLauncher.Recall(context.Directory.PidFileOf("supervisor")) is not null)
        {
            await RenewAsync(context, cancellationToken);
        }
    }

    // Pods run on: they hang on their shims. The store's other members carry on while this one is away.
    private static async Task RenewAsync(PhaseContext context, CancellationToken cancellationToken)
    {
        var supervisor = new SupervisorClient(context.Directory);
        var running = await supervisor.SendAsync(new SupervisorRequest("reload"), cancellationToken);
        foreach (var engine in new[] { Engine.Containerd, Engine.Etcd })
        {
            if (running.Components.FirstOrDefault(c => c.Name == engine.Program) is not { } component)
            {
                continue;
            }

            if (component.Pid is not { } process)
            {
                // It may wait for its next try because the one before could not run.
                await supervisor.SendAsync(new SupervisorRequest("start", engine.Program), cancellationToken);
                continue;
            }

            if (context.Engines.Find(engine.Program) is not { } program || LinuxProcess.Find(process)?.RunsOther(program) != true)
            {
                continue;
            }

            if (engine == Engine.Etcd)
            {
                await RenewMemberAsync(context, supervisor, cancellationToken);
            }
            else
            {
                await supervisor.SendAsync(new SupervisorRequest("restart", engine.Program), cancellationToken);
            }

            context.Say($"[engines] {engine.Name} now runs version {context.Engines.VersionOf(engine)}");
        }
    }

    private static async Task RenewMemberAsync(PhaseContext context, SupervisorClient supervisor, CancellationToken cancellationToken)
    {
        using var members = EtcdMembers.Connect(context.Directory, context.Config.AdvertiseAddress, context.Time);
        var before = await context.Readiness.ReadAsync(members.ListAsync, cancellationToken);
        if (context.Engines.VersionOf(Engine.Etcd) is { } version && StoreVersions.WhyNot(version, before) is { } reason)
        {
            throw new PhaseException(reason);
        }

        var isUpgrading = new MachinePrograms(context.Directory).Choice.Trial is not null;
        var gate = isUpgrading ? context.Gate().WithinUpgrade() : context.Gate();
        var request = new DisruptionRequest(DisruptionKind.Restart, MachineRecord.Of(context.Directory, context.Config), "another etcd version is installed");

        // Giving up rolls an upgrade back, so it waits longer than an operator's command.
        request = isUpgrading ? request with { Timeout = TimeSpan.FromSeconds(90) } : request;
        var verdict = await gate.RunAsync(request, stop => supervisor.SendAsync(new SupervisorRequest("restart", MachineComponents.Etcd), stop), cancellationToken);
        if (!verdict.IsAllowed)
        {
            throw new PhaseException($"etcd is not restarted: {verdict.Message}");
        }
    }
}
