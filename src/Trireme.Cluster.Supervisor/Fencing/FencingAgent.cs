using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Component.Fencing;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Cluster.Fencing;

/// <summary>Schedules a node's renewals and promise requests. It sends nothing while no pod is fenced.</summary>
internal sealed class FencingAgent(
    string node,
    IApiClient client,
    IFencingState state,
    Func<IPEndPoint, CancellationToken, Task<bool>> askServer,
    Func<TimeSpan> clock,
    TimeProvider time,
    ILogger logger
)
{
    // With TCP's retransmissions, three requests still try to connect about once a second.
    private const int MaxRequestsPerServer = 3;

    private static readonly TimeSpan s_period = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan s_renewalTimeout = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan s_promisesAfter = TimeSpan.FromSeconds(2.5);
    private static readonly TimeSpan s_kubeletStart = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_serverCheck = TimeSpan.FromSeconds(30);

    private readonly PermitHolder _holder = new(node, client, state, clock, time);
    private readonly List<(string Server, Task Task)> _asking = [];
    private volatile string[] _removedServers = [];
    private TimeSpan _nextRenewal;
    private TimeSpan? _otherKubeletSince;
    private bool _isFailing;

    /// <summary>Addresses of the servers that this machine knows, including those that are down.</summary>
    public required Func<IEnumerable<string>> KnownServers { get; init; }

    /// <summary>The PID of the running kubelet; null when none runs.</summary>
    public required Func<int?> KubeletPid { get; init; }

    /// <summary>Starts the guard process unless it runs.</summary>
    public required Action EnsureGuard { get; init; }

    /// <summary>While true, all pods leave the Lease: they keep running, and no server takes them over.</summary>
    public required Func<bool> IsSuspended { get; init; }

    private bool HasPermit => _holder.Permit is { Pods.Length: > 0 } permit && clock() < permit.Expires;

    private bool IsInUse =>
        _holder.Permit.Pods.Length > 0
        || state.Request is { Pods.Length: > 0 } or { Releasing.Length: > 0 }
        || state.Guard is { Pods.Length: > 0 };

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            await Loops.RunTogetherAsync(
                cancellationToken,
                stop => RepeatAsync(RenewAsync, stop),
                stop => RepeatAsync(_ => KeepGuardAsync(), stop),
                stop => Loops.EveryAsync(FencingTimings.Renewal, time, AskServersAsync, stop),
                stop => Loops.EveryAsync(s_serverCheck, time, FindRemovedServersAsync, stop)
            );
        }
        finally
        {
            // A late answer must not overwrite the permit of the next agent.
            await Task.WhenAll(_asking.Select(request => request.Task));
        }
    }

    internal async Task RenewAsync(CancellationToken cancellationToken)
    {
        if (CurrentRequest() is not { } request)
        {
            return;
        }

        var permit = _holder.Permit;
        var isNew = request.Id != permit.RequestId;
        var isNeeded = request.Pods.Length > 0 || permit.Pods.Length > 0 || (isNew && request.Releasing.Length > 0);
        if (!isNeeded || !(isNew || clock() >= _nextRenewal || _holder.HasUnlistedPods))
        {
            return;
        }

        using var timeout = new CancellationTokenSource(s_renewalTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            _nextRenewal = clock() + FencingTimings.Renewal - (s_period / 2);
            string[] servers = [.. KnownServers().Except(_removedServers).Order(StringComparer.Ordinal)];
            await _holder.RenewAsync(request, servers, either.Token);
            if (_isFailing || _holder.Permit.Generation != permit.Generation)
            {
                logger.LogInformation("Renewed the fencing permit for {Count} pods", _holder.Permit.Pods.Length);
            }

            _isFailing = false;
        }
        catch (Exception e) when (e is OperationCanceledException || ExpectedFailure.Is(e))
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (!_isFailing)
            {
                logger.LogWarning("Failed to renew the fencing permit through the API: {Error}", e.Message);
            }

            _isFailing = true;
        }
    }

    // The wait runs beside the round, so that a renewal that timed out is retried at once.
    private async Task RepeatAsync(Func<CancellationToken, Task> round, CancellationToken cancellationToken)
    {
        var next = Polling.NextAsync(s_period, time, cancellationToken);
        while (true)
        {
            await next;
            cancellationToken.ThrowIfCancellationRequested();
            var isInUse = IsInUse;
            next = Polling.NextAsync(isInUse ? s_period : Polling.Tick, time, cancellationToken);
            if (isInUse)
            {
                await round(cancellationToken);
            }
        }
    }

    private FencingRequest? CurrentRequest()
    {
        if (state.Request is not { } request)
        {
            return null;
        }

        // A kubelet that does not repeat the request is of an older version, and starts pods without a permit.
        var kubelet = request.Pods.Length > 0 ? KubeletPid() : request.Pid;
        if (kubelet != request.Pid && _holder.Permit.Pods.Length == 0)
        {
            return null;
        }

        var isOtherKubelet = kubelet is not null && kubelet != request.Pid;
        _otherKubeletSince = isOtherKubelet ? _otherKubeletSince ?? clock() : null;
        return IsSuspended() || clock() - _otherKubeletSince >= s_kubeletStart
            ? new FencingRequest("suspended " + request.Id, request.Pid, [], [.. request.Pods, .. request.Releasing])
            : request;
    }

    private Task KeepGuardAsync()
    {
        // A guard that died with pods needs a successor even without a permit, to kill them before the reset.
        if (HasPermit || state.Guard is { Pods.Length: > 0 })
        {
            EnsureGuard();
        }

        return Task.CompletedTask;
    }

    // Rounds overlap, so that a lost packet costs one round and not a timeout. Each costs a TLS handshake.
    internal async Task AskServersAsync(CancellationToken cancellationToken)
    {
        foreach (var finished in _asking.FindAll(request => request.Task.IsCompleted))
        {
            _asking.Remove(finished);
            await finished.Task;
        }

        var permit = _holder.Permit;
        if (HasPermit && permit.Expires - clock() < FencingTimings.Permit - s_promisesAfter)
        {
            foreach (var server in permit.Servers)
            {
                if (_asking.Count(request => request.Server == server) < MaxRequestsPerServer)
                {
                    _asking.Add((server, AskAsync(server, cancellationToken)));
                }
            }
        }
    }

    private async Task AskAsync(string server, CancellationToken cancellationToken)
    {
        var sent = clock();
        if (await askServer(new IPEndPoint(IPAddress.Parse(server), Ports.Fencing), cancellationToken))
        {
            _holder.AcceptPromise(server, sent);
        }
    }

    // The balancer remembers a removed server for a day, during which no permit could be extended.
    private async Task FindRemovedServersAsync(CancellationToken cancellationToken)
    {
        if (!HasPermit)
        {
            return;
        }

        try
        {
            var known = KnownServers().Distinct().ToList();
            var servers = new ListOptions { LabelSelector = WellKnownLabels.ControlPlane };
            var nodes = (await client.Confirmed().ListAsync<Node>(null, servers, cancellationToken)).Items;
            var addresses = nodes.SelectMany(server => server.Status?.Addresses ?? []).Select(a => a.Address ?? "");
            string[] removed = [.. known.Except(addresses)];
            _removedServers = removed.Length < known.Count ? removed : [];
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            logger.LogDebug("Failed to list the servers for self-fencing: {Error}", e.Message);
        }
    }
}
