using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Client.LeaderElection;
using Trireme.Component.Health;
using Trireme.Component.Lifetime;
using Trireme.Component.Metrics;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers;

/// <summary>Runs the control loops: of all managers of a cluster the elected one acts, the others stand by with warm caches.</summary>
/// <remarks>
/// Informers run from the start and for as long as the process lives, so that taking over costs no list. A manager that loses its Lease
/// stops acting and campaigns again; the process ends only when told to, and then gives the Lease free.
/// </remarks>
public sealed class ControllerManager
{
    private readonly ControllerManagerOptions _options;
    private readonly IApiClient _client;
    private readonly ILoggerFactory _loggers;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly MetricsRegistry _registry;
    private readonly ControllerMetrics _metrics;
    private readonly InformerFactory _informers;
    private readonly List<EventRecorder> _recorders = [];
    private readonly List<IController> _controllers;
    private readonly LeaderElector? _elector;
    private volatile bool _leading;

    private ControllerManager(ControllerManagerOptions options, IApiClient client, ILoggerFactory loggers, TimeProvider time, MetricsRegistry? registry)
    {
        _options = options;
        _client = client;
        _loggers = loggers;
        _time = time;
        _logger = loggers.CreateLogger<ControllerManager>();
        _registry = registry ?? new MetricsRegistry();
        _metrics = new ControllerMetrics(_registry);
        var random = options.Seed is { } seed ? new Random(seed) : new Random();
        _informers = new InformerFactory(client, loggers, time, random, ControllerProjections.All);
        var context = new ControllerContext
        {
            Options = options,
            Client = client.InTerm(() => _elector?.Term),
            Informers = _informers,
            EventRecorder = Recorder,
            LoggerFactory = loggers,
            TimeProvider = time,
            NewRandom = () => new Random(random.Next()),
            Metrics = _metrics,
            PreviousLease = () => _elector?.Previous,
        };
        _controllers = ControllerTable.Create(context);
        if (options.LeaderElect)
        {
            _elector = new LeaderElector(client, options.Election, loggers.CreateLogger<LeaderElector>(), time);
        }
    }

    /// <summary>Runs until cancelled.</summary>
    /// <param name="options">Which controllers, and their settings.</param>
    /// <param name="client">Speaks for <c>system:kube-controller-manager</c>.</param>
    /// <param name="loggers">One category per controller.</param>
    /// <param name="time">Clock of everything.</param>
    /// <param name="cancellationToken">Ends the manager; the Lease is given free.</param>
    /// <param name="metrics">Where figures go; null for an own registry.</param>
    /// <exception cref="AddressUnavailableException">The health port is taken.</exception>
    public static Task RunAsync(
        ControllerManagerOptions options, IApiClient client, ILoggerFactory loggers, TimeProvider time, CancellationToken cancellationToken, MetricsRegistry? metrics = null)
    {
        return new ControllerManager(options, client, loggers, time, metrics).RunAsync(cancellationToken);
    }

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        HealthServer? health = null;
        if (_options.HealthPort is { } port)
        {
            ProcessMetrics.AddTo(_registry);
            health = await HealthServer.StartAsync(
                new HealthServerOptions { BindAddress = _options.BindAddress, Port = port, UseTls = _options.HealthTls },
                [HealthCheck.Ping],
                [new HealthCheck("leading-or-standby", () => _leading || _elector is not null ? null : "not started")],
                _registry,
                _loggers,
                _time,
                cancellationToken);
        }

        // Informers and recorders outlive a term, so that what it last recorded is still written.
        await using (health)
        {
            await Loops.RunTogetherAsync(
                cancellationToken,
                [_informers.RunAsync, .. _recorders.Select(Func<CancellationToken, Task> (r) => r.RunAsync), stop => _elector?.RunAsync(LeadAsync, stop) ?? LeadAsync(stop)]);
        }
    }

    /// <summary>One term of leadership.</summary>
    private async Task LeadAsync(CancellationToken cancellationToken)
    {
        await _informers.WaitForSyncAsync(cancellationToken);
        _leading = true;
        _metrics.SetLeading(_options.Election.Name, true);
        _logger.LogInformation("Running {Count} controllers", _controllers.Count);
        try
        {
            // A controller that fails takes the term down, and the campaign starts over.
            await Loops.RunTogetherAsync(cancellationToken, _controllers.Select(Func<CancellationToken, Task> (c) => term => Task.Run(() => c.RunAsync(term), CancellationToken.None)));
        }
        finally
        {
            _leading = false;
            _metrics.SetLeading(_options.Election.Name, false);
        }
    }

    private EventRecorder Recorder(string component)
    {
        // With its machine, so that what is done can be held against who leads.
        var recorder = new EventRecorder(_client, component, LeaderElectionOptions.HostOf(_options.Election.Identity), _loggers.CreateLogger<EventRecorder>(), _time);
        _recorders.Add(recorder);
        return recorder;
    }
}
