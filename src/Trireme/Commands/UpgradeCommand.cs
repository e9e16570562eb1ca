using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using Spectre.Console;
using Trireme.Client;
using Trireme.Cluster;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Health;
using Trireme.Cluster.Phases;
using Trireme.Cluster.Reporting;
using Trireme.Cluster.Upgrades;
using Trireme.Component.Flags;
using Trireme.Output;
using Trireme.Primitives.Processes;

namespace Trireme.Commands;

/// <summary><c>trireme upgrade</c>: lets all machines of a cluster run another version, one after the other.</summary>
internal static class UpgradeCommand
{
    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(500);

    public static Command Create() => new("upgrade", "Run or roll back a rolling upgrade of the cluster (on a server)") { Plan(), Apply(), Rollback() };

    private static Command Plan()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var program = ProgramOption();
        var output = LabOptions.Output();
        var verbosity = ComponentFlags.Verbosity();
        return new Command("plan", "Show the upgrade steps and preflight checks, without changing anything") { program, output, dataDirectory, verbosity }.Runs(
            async (parsed, cancellationToken) =>
        {
            string[] arguments = ["upgrade", "plan", "--output", parsed.GetRequiredValue(output), "--data-dir", parsed.GetRequiredValue(dataDirectory)];
            await HandOverAsync(MachineOptions.Directory(parsed, dataDirectory), parsed.GetValue(program), arguments, cancellationToken);
            using var context = Open(parsed, dataDirectory, verbosity);
            var plan = await ReadAsync(context, new MachinePrograms(context.Directory).This, cancellationToken);
            if (parsed.GetValue(output) == "json")
            {
                Console.WriteLine(JsonSerializer.Serialize(plan, UpgradePlanJson.Default.UpgradePlan));
            }
            else
            {
                Write(plan);
            }

            return plan.IsPossible ? ExitCode.Done : CommandFailure.Report(Refusals(plan));
        });
    }

    private static Command Apply()
    {
        var dataDirectory = MachineOptions.DataDirectory();
        var program = ProgramOption();
        var replace = new Option<bool>("--replace") { Description = "Replace an upgrade that is in progress" };
        var verbosity = ComponentFlags.Verbosity();
        return new Command("apply", "Upgrade every machine to this binary; the upgrade continues if this command is interrupted") { program, replace, dataDirectory, verbosity }.Runs(
            async (parsed, cancellationToken) =>
        {
            string[] arguments = ["upgrade", "apply", "--data-dir", parsed.GetRequiredValue(dataDirectory)];
            await HandOverAsync(MachineOptions.Directory(parsed, dataDirectory), parsed.GetValue(program), parsed.GetValue(replace) ? [.. arguments, "--replace"] : arguments, cancellationToken);
            using var context = Open(parsed, dataDirectory, verbosity);
            await ApplyAsync(context, parsed.GetValue(replace), cancellationToken);
            return ExitCode.Done;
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
            var former = (await new UpgradeOrders(context.Admin()).ReadAsync(cancellationToken)).Order?.Former
                ?? throw new PhaseException("There is no upgrade to roll back: to downgrade, run 'upgrade apply' with the older binary");
            var shelf = new ProgramShelf(context.Directory);
            if (!shelf.Has(former.Hash))
            {
                throw new PhaseException($"This machine does not have the previous binary {former.Describe()}: run this on another server, or run 'upgrade apply' with that binary");
            }

            // An upgrade to a former version is one all the same, and that version knows best what it needs.
            await HandOverAsync(context.Directory, shelf.PathOf(former.Hash), ["upgrade", "apply", "--replace", "--data-dir", context.Directory.Root], cancellationToken);
            return ExitCode.Done;
        });
    }

    private static async Task ApplyAsync(PhaseContext context, bool replace, CancellationToken cancellationToken)
    {
        var program = new MachinePrograms(context.Directory).This;
        var plan = await ReadAsync(context, program, cancellationToken);
        var isUnderWay = plan.Order is { State: UpgradeState.Rolling };
        var refusals = plan.Checks.Where(c => c.Result == CheckResult.Refused && !(isUnderWay && (replace || plan.Order!.Program.Hash == program.Hash))).ToList();
        if (refusals.Count > 0)
        {
            throw new PhaseException(string.Join("; ", refusals.Select(c => c.Text)));
        }

        var turns = plan.Machines.Sum(m => m.Turns.Count);
        if (turns == 0 && !isUnderWay)
        {
            Console.WriteLine($"Every machine runs {program.Describe()}");
            return;
        }

        foreach (var note in plan.Checks.Where(c => c is { Result: CheckResult.Noted, Name: not "snapshot" }))
        {
            Console.WriteLine($"[{note.Name}] {note.Text}");
        }

        var shelf = new ProgramShelf(context.Directory);
        await shelf.AddAsync("/proc/self/exe", cancellationToken);
        if (await shelf.WhyNotAsync(program.Hash, context.Time, cancellationToken) is { } why)
        {
            throw new PhaseException($"A copy of this binary failed to run: {why}");
        }

        var reader = new UpgradePlanReader(context.Admin(), context.Directory, context.Config, context.Time);
        if (!isUnderWay && context.Config.HoldsStore && !await reader.IsSavedAsync(cancellationToken))
        {
            await SaveAsync(context.Directory, program, reader, cancellationToken);
        }

        var orders = new UpgradeOrders(context.Admin());
        await orders.AllowNodesAsync(cancellationToken);
        var (machines, _) = await reader.SurveyAsync(cancellationToken);
        var order = await orders.GiveAsync(program, machines, replace, cancellationToken);

        // The machine tidies up while it follows an order, and knew nothing of this one until now.
        await shelf.AddAsync("/proc/self/exe", cancellationToken);
        Console.WriteLine($"Upgrade to {program.Describe()}: {turns} steps. It continues if this command is interrupted");
        await WatchAsync(orders, order, machines, context.Time, cancellationToken);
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

    private static async Task WatchAsync(UpgradeOrders orders, UpgradeOrder order, IReadOnlyList<UpgradeMachine> machines, TimeProvider time, CancellationToken cancellationToken)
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

    private static PhaseContext Open(ParseResult parsed, Option<string> dataDirectory, Option<int> verbosity)
    {
        var directory = MachineOptions.Directory(parsed, dataDirectory);
        var config = MachineOptions.LoadConfig(directory);
        return config.IsServer
            ? new PhaseContext(directory, config, MachineOptions.Loggers(parsed, verbosity, TimeProvider.System), TimeProvider.System) { Say = Console.WriteLine }
            : throw new PhaseException("This machine is not a server: run this on a server to upgrade all machines");
    }

    private static Task<UpgradePlan> ReadAsync(PhaseContext context, ProgramId program, CancellationToken cancellationToken) =>
        new UpgradePlanReader(context.Admin(), context.Directory, context.Config, context.Time).ReadAsync(program, new FileInfo(Programs.This()[0]).Length, cancellationToken);

    private static Option<string?> ProgramOption() => new("--program") { Description = "Binary to upgrade to; this one by default", HelpName = "FILE" };

    // The other program knows best what it needs.
    private static async Task HandOverAsync(MachineDirectory directory, string? program, IReadOnlyList<string> arguments, CancellationToken cancellationToken)
    {
        if (program is not null)
        {
            if (await StorageDowngrade.WhyNotAsync(directory, Path.GetFullPath(program), cancellationToken) is { } why)
            {
                throw new PhaseException($"Cannot switch to {program}: {why}");
            }

            ProgramImage.Become(Path.GetFullPath(program), arguments);
        }
    }

    private static string Refusals(UpgradePlan plan) => string.Join("; ", plan.Checks.Where(c => c.Result == CheckResult.Refused).Select(c => c.Text));

    private static void Write(UpgradePlan plan)
    {
        var machines = Tables.Create("MACHINE", "ROLE", "CONTROL PLANE", "KUBELET AND PROXY", "TARGET", "STEPS");
        foreach (var m in plan.Machines)
        {
            machines.AddRow(
                Markup.Escape(m.Name), m.Role, m.ControlPlane?.Describe() ?? "-", m.Node?.Describe() ?? "?", m.Turns.Count > 0 ? plan.Program.Describe() : "-", string.Join(", ", m.Turns));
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
