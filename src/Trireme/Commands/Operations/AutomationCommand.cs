using System.CommandLine;
using Trireme.Cluster;
using Trireme.Cluster.Disruptions;
using Trireme.Output;
using Trireme.Storage;

namespace Trireme.Commands.Operations;

/// <summary><c>trireme automation</c>: pauses and resumes the supervisors' disruptive actions.</summary>
internal static class AutomationCommand
{
    private const int MaxReasonLength = 200;

    public static Command Create() =>
        new("automation", "Pause or resume rollouts, automatic repairs and fencing") { Pause(), Resume() };

    /// <exception cref="PhaseException">The target has no etcd member of Trireme's.</exception>
    public static (MachineDirectory Directory, MachineConfig Config) RequireEtcd(Target target) =>
        target.Directory is { } directory && MachineConfig.TryLoad(directory) is { HoldsStore: true } config
            ? (directory, config)
            : throw new PhaseException(
                "This command needs access to an etcd that Trireme manages: "
                    + "run it on a server with --data-dir, or name a lab with --name"
            );

    private static Command Pause()
    {
        var flags = new TargetFlags();
        var reason = new Option<string?>("--reason")
        {
            Description = "Reason to show in 'trireme status'",
            HelpName = "TEXT",
        };
        var command = new Command("pause", "Pause automatic disruptive actions") { reason };
        return flags.AddTo(command).Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            var text = parsed.GetValue(reason) ?? "no reason given";
            if (text.Length > MaxReasonLength || text.Any(char.IsControl))
            {
                throw new UsageException($"--reason must be one line of at most {MaxReasonLength} characters");
            }

            var pause = new AutomationPause(text, TimeProvider.System.GetUtcNow());
            var running = await SetAsync(flags.Locate(parsed), pause, cancellationToken);
            Console.WriteLine("Automation is paused until you run 'trireme automation resume'.");
            if (running is not null)
            {
                Console.WriteLine("An action is running and will finish; 'trireme status' shows it.");
            }

            return ExitCode.Done;
        }
    }

    private static Command Resume()
    {
        var flags = new TargetFlags();
        return flags.AddTo(new Command("resume", "Allow automatic disruptive actions again")).Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            await SetAsync(flags.Locate(parsed), null, cancellationToken);
            Console.WriteLine("Automation is running.");
            return ExitCode.Done;
        }
    }

    private static async Task<ActionRecord?> SetAsync(
        Target target,
        AutomationPause? pause,
        CancellationToken cancellationToken
    )
    {
        var (directory, config) = RequireEtcd(target);
        try
        {
            return await new Automation(directory, config, TimeProvider.System).SetPauseAsync(pause, cancellationToken);
        }
        catch (StoreUnavailableException error)
        {
            var message = $"etcd did not confirm the change: {error.Message}. Check 'trireme status' and try again";
            throw new StoreUnavailableException(message, error.MayHaveApplied, error);
        }
    }
}
