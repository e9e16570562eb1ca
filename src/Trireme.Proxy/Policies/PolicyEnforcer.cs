using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Component.Kernel;
using Trireme.Component.Lifetime;
using Trireme.Primitives;
using Trireme.Proxy.PodNetwork;

namespace Trireme.Proxy.Policies;

/// <summary>Keeps the tables of network policies on one node equal to what the API says.</summary>
/// <remarks>
/// One sync, in order: (1) plan, when something has changed in the API and all of it is known, (2) look whether somebody else changed what is in force,
/// (3) give the plan the addresses of this node's pods, and apply it, (4) write it to disk. Until the API is known the plan from disk stands in.
/// </remarks>
internal sealed class PolicyEnforcer(ProxyOptions options, IApiClient client, IInformerFactory informers, RunProgram run, IEventRecorder events, ILoggerFactory loggers, TimeProvider time)
{
    /// <summary>How often the sandboxes are read, and compared with the bridge if a link has changed.</summary>
    private static readonly TimeSpan s_checkPeriod = TimeSpan.FromSeconds(5);

    private readonly ILogger _logger = loggers.CreateLogger<PolicyEnforcer>();
    private readonly ISharedInformer<Node> _nodes = informers.For<Node>();
    private readonly SavedPlan _saved = new(options.StateFolder);
    private readonly Wakeup _wakeup = new(time);
    private readonly TaskCompletionSource _prepared = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private HashSet<(string? Uid, string Message)> _refusals = [];
    private volatile PolicyPlan? _plan;
    private bool _unsaved;
    private volatile bool _admitsProbes = !options.NetworkPolicy;
    private int _stale;
    private int _check;

    /// <summary>
    /// Completes when the node may be given a pod network. One that never had any waits until it knows the policies, or its first pods would be open;
    /// any other only until those from disk are in force.
    /// </summary>
    public Task Prepared => _prepared.Task;

    /// <summary>Whether the rules in force exempt the probe pod. Those that an older version left do not.</summary>
    public bool AdmitsProbes => _admitsProbes;

    /// <summary>Reports what other programs change.</summary>
    public KernelMonitor Kernel { get; init; } = KernelMonitor.Disabled;

    private DriftWatch Tables => field ??= Kernel.WatchTable(NftTable.Name);

    private DriftWatch Links => field ??= Kernel.WatchRouting();

    private KeptTable Rules => field ??= new("inet", run, Tables);

    private KeptTable Guard => field ??= new(SourceGuard.Family, run, Tables);

    /// <summary>Syncs on every change until cancelled. What is in force then stays in force.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        // Whoever brings the pod network sees to its policies.
        if (options is not { NetworkPolicy: true, CniConfigFolder: { } config })
        {
            _prepared.SetResult();
            return;
        }

        // Both watches start before the first sync.
        _ = (Tables, Links);
        await Loops.RunTogetherAsync(
            cancellationToken,
            stop => FollowAsync(config, stop),
            stop => Loops.EveryAsync(KernelMonitor.PollInterval, time, _ => WakeOnDriftAsync(), stop),
            stop => Loops.EveryAsync(s_checkPeriod, time, _ => RequestCheckAsync(), stop));
    }

    private async Task FollowAsync(string config, CancellationToken cancellationToken)
    {
        var isNew = !File.Exists(Path.Combine(config, CniConfig.FileName));
        (_plan, var unreadable) = _saved.Load();
        if (unreadable is not null)
        {
            _logger.LogWarning("Failed to read the saved network policies: {Reason}", unreadable);
        }

        await using var sources = new PolicySources(options, client, _nodes, () => Wake(ref _stale), loggers, time);
        using var sandboxes = new Sandboxes(options.CniResultFolder, run, _wakeup.Call, _logger);
        var pauses = new Backoff(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(10));
        string? last = null;
        while (true)
        {
            // (1)
            if (Interlocked.Exchange(ref _stale, 0) == 1 && await sources.PlanAsync() is var (plan, refusals))
            {
                (_plan, _unsaved) = (plan, true);
                Report(refusals);
            }

            var complaint = _plan is { } known ? await ApplyAsync(known, sandboxes, cancellationToken) : null;
            if (_plan is { Chains.Count: > 0 } && OtherCniPlugins.FindOverride(config) is { } other)
            {
                complaint ??= $"new pods get their network from {other} and may bypass policies: "
                    + "remove it, or disable pod-network and network-policy";
            }

            if (_plan is not null || !isNew)
            {
                _prepared.TrySetResult();
            }

            if (complaint is null)
            {
                pauses.Reset();
            }
            else if (complaint != last)
            {
                Complain(complaint);
            }

            last = complaint;
            await Task.Delay(options.MinSyncPeriod, time, cancellationToken);
            await _wakeup.WaitAsync(complaint is null ? Timeout.InfiniteTimeSpan : pauses.Next(), cancellationToken);
        }
    }

    /// <summary>Null when all of it succeeded, else the first thing that did not.</summary>
    private async Task<string?> ApplyAsync(PolicyPlan plan, Sandboxes sandboxes, CancellationToken cancellationToken)
    {
        using var round = LoopWatch.Begin();

        // (2)
        var check = Interlocked.Exchange(ref _check, 0) == 1 && (Links.TakeDrift() || !Kernel.IsReliable);
        if (Tables.TakeDrift())
        {
            Rules.Invalidate();
            Guard.Invalidate();
            _logger.LogWarning("Another process changed this node's {What}: restoring them", "network policies");
        }

        // (3) The guard first: a pod is held to its address before that is opened.
        var none = plan.Chains.Count == 0;
        if (none)
        {
            sandboxes.Rest();
        }

        var present = none ? [] : await sandboxes.ReadAsync(check, cancellationToken);
        var ofGuard = await Guard.ApplyAsync(none ? NftTable.None(SourceGuard.Family) : SourceGuard.Of(present), cancellationToken);
        var ofRules = await Rules.ApplyAsync(NftTable.Of(plan, present), cancellationToken);
        _admitsProbes |= ofRules is null && (none || plan.Chains.Keys.Any(name => name.EndsWith(PolicyPlanner.ProbeChainSuffix, StringComparison.Ordinal)));

        // (4)
        var ofDisk = _unsaved && ofRules is null ? _saved.Save(plan) : null;
        _unsaved = _unsaved && (ofRules ?? ofDisk) is not null;
        return ofRules is not null ? $"the kernel rejected the rules: {ofRules}" : ofDisk ?? (ofGuard is null ? null : $"failed to apply anti-spoofing rules: {ofGuard}");
    }

    private void Complain(string complaint)
    {
        _logger.LogWarning("Failed to sync network policies, will retry: {Reason}", complaint);
        if (_nodes.Indexer.Get(null, options.NodeName) is { } node)
        {
            events.Event(node, "Warning", "NetworkPolicyFailed", $"Failed to sync network policies: {complaint}");
        }
    }

    /// <summary>Each refusal is told once, until it is gone and comes again.</summary>
    private void Report(IReadOnlyList<Refusal> refusals)
    {
        // Of a crowd a part: the queue of events is the whole proxy's.
        foreach (var refusal in refusals.Where(r => !_refusals.Contains((r.About.Metadata.Uid, r.Message))).Take(100))
        {
            events.Event(refusal.About, "Warning", refusal.Reason, refusal.Message);
        }

        _refusals = [.. refusals.Select(r => (r.About.Metadata.Uid, r.Message))];
    }

    private Task WakeOnDriftAsync()
    {
        if (Tables.HasDrift)
        {
            _wakeup.Call();
        }

        return Task.CompletedTask;
    }

    private Task RequestCheckAsync()
    {
        if (_plan is { Chains.Count: > 0 })
        {
            Wake(ref _check);
        }

        return Task.CompletedTask;
    }

    private void Wake(ref int reason)
    {
        Volatile.Write(ref reason, 1);
        _wakeup.Call();
    }
}
