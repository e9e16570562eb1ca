using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using Spectre.Console;
using Trireme.Client;
using Trireme.Cluster;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Packaging;
using Trireme.Cluster.Phases;
using Trireme.Cluster.Reporting;
using Trireme.Cluster.Turns;
using Trireme.Cluster.Upgrades;
using Trireme.Component.Flags;
using Trireme.Output;
using Trireme.Primitives.Processes;

namespace Trireme.Commands.Operations;

/// <summary><c>trireme upgrade</c>: lets all machines of a cluster run another version, one after the other.</summary>
internal static class UpgradeCommand
{
    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(500);

    public static Command Create() => new("upgrade", "Run or roll back a rolling upgrade of the cluster (on a server)") { Plan(), Apply(), Rollback(), UpgradeTrustCommand.Create() };

    private static Command Plan()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var source = new UpgradeSource();
        var output = LabOptions.Output();
        var verbosity = ComponentFlags.Verbosity();
        return new Command("plan", "Show the upgrade steps and preflight checks, without changing anything") { source.Release, source.Key, source.Program, output, dataDirectory, verbosity }.Runs(
            async (parsed, cancellationToken) =>
        {
            string[] arguments = ["upgrade", "plan", "--output", parsed.GetRequiredValue(output), "--data-dir", parsed.GetRequiredValue(dataDirectory)];
            source.Validate(parsed);
            using var context = Open(parsed, dataDirectory, verbosity);
            return await source.RunAsync(
                parsed, context, arguments, (payload, _) => PlanAsync(context, payload, parsed.GetRequiredValue(output), cancellationToken), cancellationToken);
        });
    }

    private static Command Apply()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var source = new UpgradeSource();
        var replace = new Option<bool>("--replace") { Description = "Replace an upgrade that is in progress" };
        var verbosity = ComponentFlags.Verbosity();
        return new Command("apply", "Upgrade every machine to a release or this binary; the upgrade continues if this command is interrupted")
        {
            source.Release, source.Key, source.Program, replace, dataDirectory, verbosity,
        }.Runs(
            async (parsed, cancellationToken) =>
        {
            string[] arguments = ["upgrade", "apply", "--data-dir", parsed.GetRequiredValue(dataDirectory)];
            source.Validate(parsed);
            using var context = Open(parsed, dataDirectory, verbosity);
            return await source.RunAsync(
                parsed, context, parsed.GetValue(replace) ? [.. arguments, "--replace"] : arguments,
                (payload, staging) => ApplyAsync(context, payload, staging, parsed.GetValue(replace), cancellationToken), cancellationToken);
        });
    }

    private static Command Rollback()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var verbosity = ComponentFlags.Verbosity();
        return new Command("rollback", "Roll back the last upgrade, even while it is in progress") { dataDirectory, verbosity }.Runs(
            async (parsed, cancellationToken) =>
        {
            using var context = Open(parsed, dataDirectory, verbosity);
            var former = (await context.Readiness.ReadAsync(new UpgradeOrders(context.Admin()).ReadAsync, cancellationToken)).Order?.FormerTarget()?.For(CpuArchitecture.This)
                ?? throw new PhaseException("There is no upgrade to roll back: to downgrade, run 'upgrade apply' with the older binary");
            var shelf = new ProgramShelf(context.Directory);
            if (!shelf.Has(former.Hash))
            {
                throw new PhaseException($"This machine does not have the previous binary {former.Describe()}: run this on another server, or run 'upgrade apply' with that binary");
            }

            // The previous version may know nothing of reboots, and would leave a node cordoned.
            if (await context.Readiness.ReadAsync(new RolloutStore(context.Admin()).ReadAsync, cancellationToken) is { IsActive: true, IsReboot: true })
            {
                throw new PhaseException("A reboot is in progress: see 'trireme rollout status'");
            }

            // An upgrade to a former version is one all the same, and that version knows best what it needs.
            await UpgradeSource.HandOverAsync(context, shelf.PathOf(former.Hash), ["upgrade", "apply", "--replace", "--data-dir", context.Directory.Root], cancellationToken);
            return ExitCode.Done;
        });
    }

    private static async Task<ExitCode> PlanAsync(PhaseContext context, UpgradePayload payload, string format, CancellationToken cancellationToken)
    {
        var plan = await ReadAsync(context, payload, cancellationToken);
        if (format == "json")
        {
            Console.WriteLine(JsonSerializer.Serialize(plan, UpgradePlanJson.Default.UpgradePlan));
        }
        else
        {
            Write(plan);
        }

        return plan.IsPossible ? ExitCode.Done : CommandFailure.Report(Refusals(plan));
    }

    private static async Task<ExitCode> ApplyAsync(PhaseContext context, UpgradePayload payload, UpgradeStaging staging, bool replace, CancellationToken cancellationToken)
    {
        var program = payload.Target.Program;
        var plan = await ReadAsync(context, payload, cancellationToken);
        var isUnderWay = plan.Order is { State: UpgradeState.Rolling };
        var refusals = plan.Checks.Where(c => c.Result == CheckResult.Refused && !(isUnderWay && (replace || plan.Order!.Target().Includes(program.Hash)))).ToList();
        if (refusals.Count > 0)
        {
            throw new PhaseException(string.Join("; ", refusals.Select(c => c.Text)));
        }

        var turns = plan.Machines.Sum(m => m.Turns.Count);
        if (turns == 0 && !isUnderWay)
        {
            Console.WriteLine($"Every machine runs {program.Describe()}");
            return ExitCode.Done;
        }

        foreach (var note in plan.Checks.Where(c => c is { Result: CheckResult.Noted, Name: not "snapshot" }))
        {
            Console.WriteLine($"[{note.Name}] {note.Text}");
        }

        var shelf = new ProgramShelf(context.Directory);
        await payload.StoreAsync(staging, cancellationToken);
        if (await shelf.WhyNotAsync(program.Hash, context.Time, cancellationToken) is { } why)
        {
            throw new PhaseException($"A copy of this binary failed to run: {why}");
        }

        var reader = new UpgradePlanReader(context.Admin(), context.Directory, context.Config, context.Time);
        if (!isUnderWay && context.Config.HoldsStore && !await context.Readiness.ReadAsync(reader.IsSavedAsync, cancellationToken))
        {
            await SaveAsync(context.Directory, program, reader, cancellationToken);
        }

        var orders = new UpgradeOrders(context.Admin());
        var (machines, _) = await context.Readiness.ReadAsync(stop => reader.SurveyAsync(payload.Target, stop), cancellationToken);
        await orders.AllowNodesAsync(cancellationToken);
        var order = await orders.GiveAsync(payload.Target, machines, replace, cancellationToken);
        Console.WriteLine($"Upgrade to {program.Describe()}: {turns} steps. It continues if this command is interrupted");
        await WatchAsync(orders, order, payload, machines, context.Time, cancellationToken);
        return ExitCode.Done;
    }

    // What a restore has proved is worth more than what was only written.
    private static async Task SaveAsync(MachineDirectory directory, ProgramId program, UpgradePlanReader reader, CancellationToken cancellationToken)
    {
        var own = Programs.This();
        string[] save = ["snapshot", "save", "--prove", "--for", $"before the upgrade to {program.Version}"];
        string[] arguments = [.. own.Skip(1), .. save, "--data-dir", directory.Root];
        var child = new ChildProcess(own[0], arguments, TimeSpan.FromHours(2)) { Inherit = StandardStreams.All };
        var result = await child.RunAsync(cancellationToken);

        // The command also fails after a fallback to this machine's disk, which is enough to come back to.
        if (!result.Succeeded && !await reader.IsSavedAsync(cancellationToken))
        {
            var reason = result.Outcome == ProcessOutcome.Exited ? "see the error above" : result.Errors;
            throw new PhaseException($"The upgrade was not started, because the snapshot failed: {reason}");
        }
    }

    private static async Task WatchAsync(
        UpgradeOrders orders, UpgradeOrder order, UpgradePayload payload, IReadOnlyList<UpgradeMachine> machines, TimeProvider time, CancellationToken cancellationToken)
    {
        UpgradeTurn? turn = null;
        var since = time.GetTimestamp();
        while (true)
        {
            try
            {
                var now = (await orders.ReadAsync(cancellationToken)).Order;
                if (now?.Id != order.Id)
                {
                    throw new PhaseException("Another upgrade has replaced this one: see 'trireme upgrade plan'");
                }

                await payload.RestoreAsync(cancellationToken);
                if (now.Turn != turn || now.State != UpgradeState.Rolling)
                {
                    if (turn is not null && now.State != UpgradeState.Failed)
                    {
                        Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"[{turn.Machine}] {Describe(turn, machines)} ({time.GetElapsedTime(since).TotalSeconds:0.0} s)"));
                    }

                    (turn, since) = (now.Turn, time.GetTimestamp());
                }

                switch (now.State)
                {
                    case UpgradeState.Done:
                        Console.WriteLine($"All machines run {order.Program.Describe()}");
                        return;
                    case UpgradeState.Failed:
                        throw new PhaseException(
                            $"The upgrade has stopped. {now.Reason}. Upgraded machines keep the new version: fix the cause and run this again, or run 'trireme upgrade rollback'");
                }
            }
            catch (Exception e) when (e is ApiUnavailableException or ApiException { Code: >= System.Net.HttpStatusCode.InternalServerError })
            {
                // Of a single server the API is away while it changes.
            }

            await Task.Delay(s_interval, time, cancellationToken);
        }
    }

    internal static PhaseContext Open(ParseResult parsed, Option<string> dataDirectory, Option<int> verbosity)
    {
        var directory = MachineOptions.Directory(parsed, dataDirectory);
        var config = MachineOptions.LoadConfig(directory);
        return config.IsServer
            ? new PhaseContext(directory, config, MachineOptions.Loggers(parsed, verbosity, TimeProvider.System), TimeProvider.System) { Say = Console.WriteLine }
            : throw new PhaseException("This machine is not a server: run this on a server to upgrade all machines");
    }

    private static Task<UpgradePlan> ReadAsync(PhaseContext context, UpgradePayload payload, CancellationToken cancellationToken)
    {
        var reader = new UpgradePlanReader(context.Admin(), context.Directory, context.Config, context.Time);
        return context.Readiness.ReadAsync(stop => reader.ReadAsync(payload.Target, payload.Bytes, stop), plan => plan.FindUnready(), cancellationToken);
    }

    private static string Refusals(UpgradePlan plan) => string.Join("; ", plan.Checks.Where(c => c.Result == CheckResult.Refused).Select(c => c.Text));

    private static void Write(UpgradePlan plan)
    {
        var machines = Tables.Create("MACHINE", "ROLE", "CONTROL PLANE", "KUBELET AND PROXY", "TARGET", "STEPS");
        foreach (var m in plan.Machines)
        {
            machines.AddRow(
                Markup.Escape(m.Name), m.Role, m.ControlPlane?.Describe() ?? "-", m.Node?.Describe() ?? "?", m.Turns.Count > 0 ? m.Target?.Describe() ?? "?" : "-", string.Join(", ", m.Turns));
        }

        AnsiConsole.Write(machines);
        var checks = Tables.Create("CHECK", "RESULT", "DETAILS");
        foreach (var c in plan.Checks)
        {
            var result = c.Result switch { CheckResult.Passed => "[green]ok[/]", CheckResult.Noted => "[yellow]note[/]", _ => "[red]no[/]" };
            checks.AddRow(c.Name, result, Markup.Escape(c.Text));
        }

        checks.Columns[^1].NoWrap = false;
        AnsiConsole.Write(checks);
    }

    private static string Describe(UpgradeTurn turn, IReadOnlyList<UpgradeMachine> machines) =>
        turn.Part == MachinePart.ControlPlane ? "control plane" : machines.Any(m => m.IsWitness && m.Name == turn.Machine) ? "supervisor" : "kubelet and proxy";
}
