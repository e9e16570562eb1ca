using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Phases;
using Trireme.Primitives;

namespace Trireme.Commands;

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
        Context = new(machine, BackupContext.TryConnect(machine), MachineClock.Time, NullLogger.Instance)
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

    public BackupScheduler Scheduler => new(Client, Context, _events);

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
