using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Fencing;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Cluster.Supervision.Rollouts;
using Trireme.Component.Fencing;

namespace Trireme.Cluster.Supervision;

/// <content>Wires the loops of self-fencing.</content>
public sealed partial class SupervisorHost
{
    private static readonly TimeSpan s_fencingPortRetry = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_fencingAttempt = TimeSpan.FromSeconds(3);

    private readonly TakeoverClock _takeoverClock = new(BootClock.Now);
    private int _fencingSuspensions;

    private FencingFiles FencingState() => new(_directory.Run, BootClock.ReadBootId());

    private async Task HoldFencingPermitAsync(CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.KubeletClient);
        var impatient = client.Impatient(s_fencingAttempt);
        var promises = new PromiseClient(new PkiDirectory(_directory.Pki, _time, _logger), _time, _logger);
        await new FencingAgent(
            _config.Name,
            impatient,
            FencingState(),
            promises.AskAsync,
            BootClock.Now,
            _time,
            _logger
        )
        {
            KnownServers = () => _pool.Backends.Select(backend => backend.Address.Address.ToString()),
            KubeletPid = () => ProcessLauncher.Recall(_directory.PidFileOf(MachineComponents.Kubelet))?.Pid,
            EnsureGuard = EnsureFencingGuard,
            IsSuspended = () => Volatile.Read(ref _fencingSuspensions) > 0,
        }.RunAsync(cancellationToken);
    }

    // Not a ComponentUnit: it ends by itself, and must not be stopped with the components.
    private void EnsureFencingGuard()
    {
        var pidFile = _directory.PidFileOf(GuardHost.Name);
        if (ProcessLauncher.Recall(pidFile) is null)
        {
            var program = _programs.Trireme;
            var spec = new ComponentSpec(
                GuardHost.Name,
                program[0],
                [.. program.Skip(1), GuardHost.Name, "--data-dir", _directory.Root]
            )
            {
                OomScoreAdjust = -1000,
                Nice = -20,
            };
            LogFile.Rotate(_directory.LogOf(GuardHost.Name), spec.MaxLogBytes);
            ProcessLauncher.Start(spec, pidFile, _directory.LogOf(GuardHost.Name)).Dispose();
        }
    }

    /// <summary>Empties the Lease if the next supervisor is another binary, which may not renew it.</summary>
    private async Task SuspendFencingForSuccessorAsync()
    {
        // The link's target ends in " (deleted)" once a package has replaced the file.
        var running = new FileInfo("/proc/self/exe").LinkTarget;
        if ((_successor ?? Environment.ProcessPath) != running)
        {
            await SuspendFencingAsync();
        }
    }

    async Task IUpgradedSupervisor.WithoutFencingAsync(Func<Task> change)
    {
        try
        {
            await SuspendFencingAsync();
            await change();
        }
        finally
        {
            Interlocked.Decrement(ref _fencingSuspensions);
        }
    }

    private async Task SuspendFencingAsync()
    {
        Interlocked.Increment(ref _fencingSuspensions);
        var state = FencingState();
        var started = _time.GetTimestamp();
        while (state.Permit is { Pods.Length: > 0 } || state.Guard is { Pods.Length: > 0 })
        {
            if (_time.GetElapsedTime(started) > FencingTimings.Permit)
            {
                _logger.LogWarning("Failed to suspend self-fencing before changing binaries: the API is unavailable");
                return;
            }

            await Task.Delay(TimeSpan.FromMilliseconds(50), _time, CancellationToken.None);
        }
    }

    private async Task ServeFencingPromisesAsync(CancellationToken cancellationToken)
    {
        var embargo = new PromiseEmbargo(_directory, BootClock.Now);
        var server = new PromiseServer(
            node => !embargo.IsInForce && _takeoverClock.Promise(node),
            new PkiDirectory(_directory.Pki, _time, _logger),
            _time,
            _logger
        );
        var level = LogLevel.Warning;
        while (true)
        {
            try
            {
                using var listener = new TcpListener(_config.AdvertiseAddress, Ports.Fencing);
                listener.Start();
                await server.RunAsync(listener, cancellationToken);
            }
            catch (SocketException e)
            {
                _logger.Log(
                    level,
                    "Cannot serve port {Port}, so fenced pods stop during an API outage: {Error}",
                    Ports.Fencing,
                    e.Message
                );
                level = LogLevel.Debug;
            }

            await Task.Delay(s_fencingPortRetry, _time, cancellationToken);
        }
    }

    private Task TakeOverFencedPodsAsync(CancellationToken cancellationToken) =>
        WithEventsAsync(RunTakeoversAsync, cancellationToken);

    private async Task RunTakeoversAsync(IEventRecorder events, CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.Admin);
        var address = _config.AdvertiseAddress.ToString();
        var takeover = new PodTakeover(address, client.Impatient(s_fencingAttempt), _takeoverClock, _time)
        {
            IsPaused = () => PauseMarker.IsSet(_directory),
            Revoked = (node, count) =>
            {
                var outcome = $"{count} fenced pods have stopped and are being deleted";
                _logger.LogWarning("The fencing permit of node {Node} expired: {Outcome}", node, outcome);
                events.OfNode(node, "Warning", "SelfFenced", $"The node's fencing permit expired: {outcome}");
                new ActionJournal(_directory, _time).Record("TakeOver", node, "its fencing permit expired", outcome);
            },
        };

        // Other loops already report an unreachable API.
        var informers = new InformerFactory(client, NullLoggerFactory.Instance, _time);
        var gated = new GatedPods(client.Impatient(s_fencingAttempt), _time)
        {
            IsPaused = takeover.IsPaused,
            Deleted = pod =>
                events.Event(pod, "Warning", "GatedPodDeleted", "Its node failed before the fenced pod could start"),
        };
        await new TakeoverLoop(takeover, gated, informers, _time, _logger).RunAsync(cancellationToken);
    }
}
