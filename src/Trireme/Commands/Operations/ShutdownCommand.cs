using System.CommandLine;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Client;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Shutdowns;
using Trireme.Component.Flags;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands.Operations;

/// <summary><c>trireme shutdown --all</c>: turns the whole cluster off within a deadline.</summary>
internal sealed class ShutdownCommand
{
    private static readonly TimeSpan s_maxTimeout = TimeSpan.FromHours(24);

    private readonly TargetFlags _target = new();
    private readonly Option<bool> _all = new("--all") { Description = "Power off all workers, witnesses and servers" };
    private readonly Option<bool> _dryRun = MachineOptions.DryRun();
    private readonly Option<TimeSpan> _timeout = ComponentFlags.Duration(
        "--timeout",
        TimeSpan.FromMinutes(5),
        "Time until the machines power off, even if pods are still stopping"
    );
    private readonly Option<TimeSpan> _startTimeout = ComponentFlags.Duration(
        "--start-timeout",
        TimeSpan.FromMinutes(30),
        "Time for which the next start waits for all machines, before failover and alerts resume"
    );

    public static Command Create() => new ShutdownCommand().Build();

    private static TimeSpan ReadTimeout(ParseResult parsed, Option<TimeSpan> option) =>
        parsed.GetValue(option) is { TotalSeconds: >= ShutdownOrder.MinTimeoutSeconds } value && value <= s_maxTimeout
            ? value
            : throw new UsageException($"{option.Name} must be between 1m and 24h");

    private static void Print(string line) => Console.WriteLine(TerminalText.Escape(line));

    private Command Build()
    {
        var command = new Command("shutdown", "Stop pods, storage and etcd in order, and power off all machines")
        {
            _all,
            _timeout,
            _startTimeout,
            _dryRun,
        };
        return _target.AddTo(command).Runs(RunAsync);
    }

    private async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        if (!parsed.GetValue(_all))
        {
            throw new UsageException(
                "Pass --all to power off the whole cluster. For one machine, drain it and power it off"
            );
        }

        var (timeout, startTimeout) = (ReadTimeout(parsed, _timeout), ReadTimeout(parsed, _startTimeout));
        var (target, time) = (_target.Locate(parsed), TimeProvider.System);
        var (directory, config) = AutomationCommand.RequireEtcd(target);
        using var client = ApiClient.Create(
            await target.SignInAsync(cancellationToken),
            NullLoggerFactory.Instance,
            time,
            ProductVersion.UserAgent("shutdown")
        );
        var admin = new ShutdownAdmin(directory, config, client, time);
        var plan = await admin.PlanAsync(timeout, startTimeout, cancellationToken);
        foreach (var warning in plan.Warnings)
        {
            Console.Error.WriteLine(TerminalText.Escape($"Warning: {warning}"));
        }

        if (parsed.GetValue(_dryRun))
        {
            Print($"Would power off: {string.Join(", ", plan.Order.Machines.Select(machine => machine.Name))}");
            return ExitCode.Done;
        }

        return Conclude(plan, await admin.RunAsync(plan.Order, Print, cancellationToken));
    }

    private static ExitCode Conclude(ShutdownPlan plan, ShutdownResult result)
    {
        if (result.IsCancelled)
        {
            Print("The shutdown was cancelled.");
            return ExitCode.Interrupted;
        }

        Print("The machines are powering off. Start them in any order.");
        string[] problems =
        [
            .. result.Late.Select(node => $"the pods or volumes of {node} did not stop in time"),
            .. result.Killed.Select(pod => $"pod {pod} was killed before its grace period had ended"),
            .. plan.StayOn.Select(machine => $"{machine} must be powered off by hand"),
        ];
        return problems.Length == 0
            ? ExitCode.Done
            : CommandFailure.Report(TerminalText.Escape($"The shutdown is incomplete: {string.Join("; ", problems)}"));
    }
}
