using System.Globalization;
using Trireme.Cluster.Reboots;
using Trireme.Cluster.Supervision.HostSystem;
using Trireme.Cluster.Turns;

namespace Trireme.Cluster.Supervision.Rollouts;

/// <summary>Reboots this machine in its turn, and requests one for system updates within the window.</summary>
internal sealed class RebootAction(MachineDirectory directory, MachineReboot? reboot, string boot, TimeProvider time)
    : ITurnAction
{
    public static readonly TimeSpan ShutdownTimeout = TimeSpan.FromMinutes(10);

    private readonly string _handledFile = Path.Combine(directory.Root, "reboot-handled");

    public required Func<string?> Window { get; init; }

    /// <summary>Gives up the virtual IP and elected roles, runs its argument, and takes part again after it.</summary>
    public required Func<Func<Task>, CancellationToken, Task> WithoutRolesAsync { get; init; }

    /// <summary>Waits a limited time for the machine to be healthy.</summary>
    public required Func<CancellationToken, Task<TurnOutcome>> ProveHealthAsync { get; init; }

    public string Kind => Rollout.Reboot;

    // The date as the argument limits a machine to one attempt in each window.
    public TurnRequest? Request =>
        Window() is { } window && IsRequired && RebootWindow.Parse(window).OpenedOn(time.GetUtcNow()) is { } date
            ? new TurnRequest("system updates need a reboot", date.ToString("O", CultureInfo.InvariantCulture))
            : null;

    // A file or an unused kernel that has survived a reboot will survive another too.
    private bool IsRequired =>
        RequiredSince is { } since
        && !(
            File.Exists(_handledFile)
            && File.ReadAllLines(_handledFile) is [var handled, var ended]
            && handled == since
            && ended != boot
        );

    private string? RequiredSince =>
        reboot is not null && File.Exists(reboot.RequiredFile)
            ? $"{File.GetLastWriteTimeUtc(reboot.RequiredFile):O}"
            : reboot?.FindNewerKernel();

    public TurnReport Describe() =>
        new(boot) { NeedsReboot = IsRequired, RebootObstacle = reboot is null ? MachineReboot.Unavailable : null };

    public async Task<TurnOutcome> RunAsync(TurnContext turn, CancellationToken cancellationToken)
    {
        if (turn.Boot != boot)
        {
            // A cold start can take longer than the restart for which the check is timed.
            var first = await ProveHealthAsync(cancellationToken);
            return first == TurnOutcome.Done ? first : await ProveHealthAsync(cancellationToken);
        }

        if (reboot is null)
        {
            return TurnOutcome.Failed(MachineReboot.Unavailable);
        }

        if (turn.IsResumed)
        {
            // The permission may be days old by now.
            return TurnOutcome.Failed("its supervisor restarted before the machine did");
        }

        if (RequiredSince is { } since)
        {
            PrivateFile.Write(_handledFile, $"{since}\n{boot}\n", durable: true);
        }

        await WithoutRolesAsync(
            async () =>
            {
                await reboot.StartAsync(cancellationToken);
                await Task.Delay(ShutdownTimeout, time, cancellationToken);
            },
            cancellationToken
        );
        return TurnOutcome.Failed(
            $"it did not shut down in {ShutdownTimeout.TotalMinutes:0} minutes: see 'systemctl list-jobs' there"
        );
    }
}
