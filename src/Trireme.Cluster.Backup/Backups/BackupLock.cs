using Trireme.Api.Models.Coordination.V1;
using Trireme.Client;
using Trireme.Client.LeaderElection;

namespace Trireme.Cluster.Backups;

/// <summary>A Lease that lets one process of the cluster work at a time: the schedule, or a command.</summary>
internal sealed class BackupLock(string name)
{
    private const string Namespace = "kube-system";

    /// <summary>For writing and deleting sets. Earlier releases hold it during each backup.</summary>
    public static BackupLock Backups { get; } = new("trireme-volume-backup");

    /// <summary>Separate, so that a restore never waits for a backup.</summary>
    public static BackupLock Restores { get; } = new("trireme-volume-restore");

    /// <summary>Separate, so that neither a restore nor a backup waits for a drill.</summary>
    public static BackupLock Drills { get; } = new("trireme-volume-drill");

    /// <summary>Whether the Lease is deleted after use, because there is one for each volume.</summary>
    private bool IsTemporary { get; init; }

    /// <summary>For writing and deleting the copies of one volume.</summary>
    public static BackupLock OfSeries(string series) => new($"trireme-volume-backup-{series}") { IsTemporary = true };

    /// <summary>Holds several series. All take them in one order, so none waits for another that waits for it.</summary>
    public static Task<T> WithSeriesAsync<T>(
        IEnumerable<string> series,
        IApiClient client,
        BackupContext context,
        Func<CancellationToken, Task<T>> work,
        CancellationToken cancellationToken
    ) =>
        series
            .Distinct()
            .Order(StringComparer.Ordinal)
            .Aggregate(work, (inner, one) => stop => OfSeries(one).GetAsync(client, context, inner, stop))(
                cancellationToken
            );

    public async Task<bool> IsHeldAsync(IApiClient client, TimeProvider time, CancellationToken cancellationToken) =>
        await client.FindAsync<Lease>(Namespace, name, cancellationToken)
            is { Spec: { HolderIdentity.Length: > 0 } lease }
        && time.GetUtcNow() - lease.RenewTime < TimeSpan.FromMinutes(IsTemporary ? 1 : 5);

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
        var turn = this == Backups ? context.Turn : null;
        await (turn?.WaitAsync(cancellationToken) ?? Task.CompletedTask);
        try
        {
            await HoldAsync(client, context, work, cancellationToken);
        }
        finally
        {
            turn?.Release();
        }
    }

    private async Task HoldAsync(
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
            await (IsTemporary ? DeleteIfFreeAsync(client, context.Time) : Task.CompletedTask);
        }
    }

    private async Task DeleteIfFreeAsync(IApiClient client, TimeProvider time)
    {
        using var deadline = new CancellationTokenSource(TimeSpan.FromSeconds(5), time);
        try
        {
            if (
                await client.FindAsync<Lease>(Namespace, name, deadline.Token) is
                { Spec.HolderIdentity: "" or null } lease
            )
            {
                var unchanged = new DeleteRequest(PreconditionResourceVersion: lease.Metadata.ResourceVersion);
                await client.DeleteAsync<Lease>(Namespace, name, unchanged, deadline.Token);
            }
        }
        catch (Exception error) when (error is ApiException or ApiUnavailableException or OperationCanceledException)
        {
            // Whoever holds it next deletes it.
        }
    }
}
