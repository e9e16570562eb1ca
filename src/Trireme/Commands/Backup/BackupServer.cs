using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Phases;
using Trireme.Cluster.Snapshots;
using Trireme.Primitives;

namespace Trireme.Commands.Backup;

/// <summary>A server's connections to the API, to Ceph and to the nodes, for one backup command.</summary>
internal sealed class BackupServer : IAsyncDisposable
{
    private static readonly TimeSpan s_eventTimeout = TimeSpan.FromSeconds(5);

    private readonly CancellationTokenSource _stop = new();
    private readonly EventRecorder _events;
    private readonly Task _writingEvents;

    public BackupServer(MachineDirectory machine)
    {
        Phases = new(machine, MachineOptions.LoadServer(machine), NullLoggerFactory.Instance, MachineClock.Time);
        Context = new(machine, CephVolumes.TryConnect(machine), MachineClock.Time, NullLogger.Instance)
        {
            Nodes = new(Client, machine, MachineClock.Time),
            Report = text => Console.WriteLine(TerminalText.Escape(text)),
            Warn = text => Console.Error.WriteLine(TerminalText.Escape(text)),
        };
        _events = new(Client, "trireme-backup", Config.Name, NullLogger.Instance, MachineClock.Time);
        _writingEvents = _events.RunAsync(_stop.Token);
    }

    public PhaseContext Phases { get; }

    public MachineConfig Config => Phases.Config;

    public BackupContext Context { get; }

    public IApiClient Client => Phases.Admin();

    public ClaimBackups Backups => new(Client, Context);

    public BackupScheduler Scheduler => field ??= new(Client, Context, _events);

    public BackupPolicy Policy => BackupPolicy.Of(Config, Context.Machine);

    public BackupRepository OpenTarget() =>
        Open(Config.SnapshotTarget ?? throw new BackupException("Volume backups need a target: set snapshotTarget"));

    public BackupRepository Open(string place) =>
        new(
            SnapshotTargets.Open(Context.Machine, place, TimeProvider.System),
            SnapshotOptions.KeyOf(Context.Machine, null)
        );

    /// <param name="repository">A target.</param>
    /// <param name="policy">Null unless it is the cluster's.</param>
    public BackupLedger? LedgerOf(BackupRepository repository, BackupPolicy? policy) =>
        policy?.Target is null ? null : new(Client, Context, repository, policy);

    /// <summary>Adds what some work downloads from the cluster's target to the figure in <c>trireme status</c>.</summary>
    public async Task<T> CountingDownloadsAsync<T>(
        BackupRepository repository,
        BackupPolicy? policy,
        Func<Task<T>> work
    )
    {
        try
        {
            return await work();
        }
        finally
        {
            using var deadline = new CancellationTokenSource(s_eventTimeout, MachineClock.Time);
            var counting =
                repository.Target.DownloadedBytes > 0
                    ? LedgerOf(repository, policy)?.AddDownloadsAsync(deadline.Token)
                    : null;
            await (counting ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    public async ValueTask DisposeAsync()
    {
        _events.Complete();
        _stop.CancelAfter(s_eventTimeout);
        await _writingEvents;
        _stop.Dispose();
        Context.Nodes.Dispose();
        Context.Storage?.Dispose();
        Phases.Dispose();
    }
}
