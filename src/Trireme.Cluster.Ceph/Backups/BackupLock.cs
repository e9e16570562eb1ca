using Trireme.Api.Models.Coordination.V1;
using Trireme.Client;
using Trireme.Client.LeaderElection;

namespace Trireme.Cluster.Backups;

/// <summary>A Lease that lets one process of the cluster work at a time: the schedule, or a command.</summary>
internal sealed class BackupLock(string name)
{
    public static BackupLock Backups { get; } = new("trireme-volume-backup");

    /// <summary>Separate, so that a restore never waits for a backup.</summary>
    public static BackupLock Restores { get; } = new("trireme-volume-restore");

    /// <summary>Separate, so that neither a restore nor a backup waits for a drill.</summary>
    public static BackupLock Drills { get; } = new("trireme-volume-drill");

    public async Task<bool> IsHeldAsync(IApiClient client, TimeProvider time, CancellationToken cancellationToken) =>
        await client.FindAsync<Lease>("kube-system", name, cancellationToken)
            is { Spec: { HolderIdentity.Length: > 0 } lease }
        && time.GetUtcNow() - lease.RenewTime < TimeSpan.FromMinutes(5);

    /// <inheritdoc cref="RunAsync"/>
    public async Task<T> GetAsync<T>(
        IApiClient client,
        BackupContext context,
        Func<CancellationToken, Task<T>> work,
        CancellationToken cancellationToken
    )
    {
        T result = default!;
        await RunAsync(client, context, async stop => result = await work(stop), cancellationToken);
        return result;
    }

    /// <exception cref="BackupException">The Lease was lost, and the work cancelled.</exception>
    public async Task RunAsync(
        IApiClient client,
        BackupContext context,
        Func<CancellationToken, Task> work,
        CancellationToken cancellationToken
    )
    {
        var options = new LeaderElectionOptions
        {
            Name = name,
            LeaseDuration = TimeSpan.FromSeconds(60),
            RenewDeadline = TimeSpan.FromSeconds(45),
            RetryPeriod = TimeSpan.FromSeconds(5),
        };
        if (
            await client.FindAsync<Lease>(options.Namespace, name, cancellationToken) is
            { Spec.HolderIdentity: { Length: > 0 } holder }
        )
        {
            context.Report($"Waiting for {LeaderElectionOptions.HostOf(holder)}, which holds the Lease {name}");
        }

        // Once the work has begun, only its end releases the Lease: it may have to clean up after a cancellation.
        using var finished = new CancellationTokenSource();
        var acquired = new TaskCompletionSource<CancellationToken>(TaskCreationOptions.RunContinuationsAsynchronously);
        var holding = new LeaderElector(client, options, context.Logger, context.Time).RunAsync(
            term =>
            {
                acquired.TrySetResult(term);
                return Task.Delay(Timeout.InfiniteTimeSpan, context.Time, term);
            },
            finished.Token
        );
        try
        {
            var lost = await acquired.Task.WaitAsync(cancellationToken);
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(lost, cancellationToken);
            await work(stop.Token);
        }
        catch (OperationCanceledException e) when (!cancellationToken.IsCancellationRequested)
        {
            throw new BackupException($"The Lease {name} could not be renewed: check the API and try again", e);
        }
        finally
        {
            await finished.CancelAsync();
            await holding;
        }
    }
}
