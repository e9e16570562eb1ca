using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Serialization;
using Microsoft.Extensions.Logging.Abstractions;
using Spectre.Console;
using Trireme.Api;
using Trireme.Client;
using Trireme.Cluster.Turns;
using Trireme.Component.Flags;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands.Operations;

/// <summary><c>trireme reboot</c>: asks the servers to reboot machines one at a time, and follows them.</summary>
internal sealed class RebootCommand
{
    private const int MinTimeoutSeconds = 10;

    private readonly TargetFlags _target = new();
    private readonly Argument<string[]> _names = new("machine")
    {
        Description = "Machines to reboot, in this order",
        Arity = ArgumentArity.ZeroOrMore,
    };
    private readonly Option<bool> _all = new("--all") { Description = "Reboot all workers, witnesses and servers" };
    private readonly Option<bool> _status = new("--status") { Hidden = true };
    private readonly Option<bool> _cancel = new("--cancel") { Hidden = true };
    private readonly Option<bool> _force = new("--force") { Description = "Also evict pods without a controller" };
    private readonly Option<bool> _allowDowntime = new("--allow-downtime")
    {
        Description = "Accept an outage of the API, which is unavoidable with one or two etcd members",
    };
    private readonly Option<bool> _noWait = new("--no-wait") { Description = "Return once the reboot is requested" };
    private readonly Option<bool> _dryRun = MachineOptions.DryRun();
    private readonly Option<string> _output = LabOptions.Output();
    private readonly Option<TimeSpan> _timeout = ComponentFlags.Duration(
        "--timeout",
        TimeSpan.FromSeconds(Rollout.DefaultTimeoutSeconds),
        "Limit for each step of each machine: wait, drain, reboot and verify"
    );

    public static Command Create() => new RebootCommand().Build();

    private static ExitCode ShowPlan(RolloutPlan plan, bool isJson)
    {
        if (isJson)
        {
            Console.WriteLine(JsonSerializer.Serialize(plan, RebootJson.Default.RolloutPlan));
        }
        else
        {
            RolloutText.Write(AnsiConsole.Console, plan);
        }

        return plan.Obstacles.Count == 0 ? ExitCode.Done : Fail($"Cannot reboot: {string.Join("; ", plan.Obstacles)}");
    }

    private static ExitCode Conclude(Rollout rollout, Action<string> progress)
    {
        var done = rollout.Turns.Count(turn => turn.Phase == TurnPhase.Done);
        var left = rollout.Turns.Where(turn => turn.Phase is not (TurnPhase.Done or TurnPhase.Skipped));
        switch (rollout.State)
        {
            case RolloutState.Failed when rollout.Turns.All(turn => !turn.HasEnded):
                return Fail($"Cannot reboot: {rollout.Message}");
            case RolloutState.Failed:
                var retry = $"trireme reboot {string.Join(' ', left.Select(turn => turn.Machine))}";
                return Fail(
                    $"The reboot stopped at {rollout.Message}. Fix that and run '{retry}', or 'trireme rollout cancel'"
                );
            case RolloutState.Cancelled:
                return Fail($"The reboot was cancelled after {done} of {rollout.Turns.Count} machines");
            case RolloutState.Done:
                progress(done == 1 ? "Rebooted 1 machine." : $"Rebooted {done} machines.");
                return ExitCode.Done;
            default:
                return ExitCode.Done;
        }
    }

    private static ExitCode Fail(string message) => CommandFailure.Report(TerminalText.Escape(message));

    private Command Build()
    {
        var command = new Command("reboot", "Drain, reboot and check machines, one at a time")
        {
            _names,
            _all,
            _status,
            _cancel,
            _dryRun,
            _noWait,
            _force,
            _allowDowntime,
            _timeout,
            _output,
        };
        return _target.AddTo(command).Runs(RunAsync);
    }

    private Rollout ReadRollout(ParseResult parsed)
    {
        var names = parsed.GetValue(_names) ?? [];
        bool[] modes = [names.Length > 0, parsed.GetValue(_all), parsed.GetValue(_status), parsed.GetValue(_cancel)];
        if (modes.Count(isChosen => isChosen) != 1)
        {
            throw new UsageException("Give either machine names or --all");
        }

        if (parsed.GetValue(_cancel) && (parsed.GetValue(_dryRun) || parsed.GetValue(_noWait)))
        {
            throw new UsageException("--cancel cannot be used with --dry-run or --no-wait");
        }

        var timeout = parsed.GetValue(_timeout).TotalSeconds;
        if (timeout is < MinTimeoutSeconds or > Rollout.MaxTimeoutSeconds)
        {
            throw new UsageException("--timeout must be between 10s and 24h");
        }

        return new Rollout
        {
            Id = Rollout.NewId(),
            Kind = Rollout.Reboot,
            Cause = "trireme reboot",
            Turns = [.. names.Distinct().Select(name => new Turn(name))],
            Force = parsed.GetValue(_force),
            AllowsDowntime = parsed.GetValue(_allowDowntime),
            TimeoutSeconds = (int)timeout,
        };
    }

    private async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        var (rollout, time, isJson) = (ReadRollout(parsed), TimeProvider.System, parsed.GetValue(_output) == "json");
        Action<string> progress = (isJson ? Console.Error : Console.Out).WriteLine;
        var options = await _target.Locate(parsed).SignInAsync(cancellationToken);
        using var client = ApiClient.Create(
            options,
            NullLoggerFactory.Instance,
            time,
            ProductVersion.UserAgent("reboot")
        );
        var admin = new RebootAdmin(client, time);
        if (parsed.GetValue(_cancel))
        {
            await admin.CancelAsync(rollout.Force, progress, cancellationToken);
        }

        if (parsed.GetValue(_cancel) || parsed.GetValue(_status))
        {
            return ShowStatus(await admin.ReadAsync(cancellationToken), isJson);
        }

        if (parsed.GetValue(_dryRun))
        {
            return ShowPlan(await admin.PlanAsync(rollout, cancellationToken), isJson);
        }

        var started = await admin.StartAsync(rollout, cancellationToken);
        var opening = started.Id == rollout.Id ? "Reboot requested" : "This reboot is already in progress";
        progress($"{opening}. It continues without this command; see 'trireme rollout status'.");
        var result = parsed.GetValue(_noWait)
            ? started
            : await new RolloutStore(client).FollowAsync(started.Id, progress, time, cancellationToken);
        if (isJson)
        {
            Console.WriteLine(JsonSerializer.Serialize(result, RebootJson.Default.Rollout));
        }

        return Conclude(result, progress);
    }

    private static ExitCode ShowStatus(RebootStatus status, bool isJson)
    {
        if (isJson)
        {
            Console.WriteLine(JsonSerializer.Serialize(status, RebootJson.Default.RebootStatus));
        }
        else
        {
            RolloutText.Write(AnsiConsole.Console, status);
        }

        return ExitCode.Done;
    }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(RebootStatus))]
[JsonSerializable(typeof(RolloutPlan))]
internal sealed partial class RebootJson : JsonSerializerContext;
