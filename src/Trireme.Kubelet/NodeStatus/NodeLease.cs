using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Primitives;

namespace Trireme.Kubelet.NodeStatus;

/// <summary>Renews the node's Lease in kube-node-lease: the heartbeat by which the cluster knows that this machine lives (KEP-589).</summary>
/// <remarks>An attempt that does not get through is given up after one interval and made again at once, at another server if there is one.</remarks>
internal sealed class NodeLease(
    IApiClient client, string nodeName, TimeSpan interval, TimeSpan duration, TimeProvider time, ILogger<NodeLease> logger)
{
    private const string LeaseNamespace = "kube-node-lease";
    private static readonly TimeSpan s_retry = TimeSpan.FromMilliseconds(500);

    private Lease? _last;
    private int _failures;

    // What an earlier kubelet has sent is unknown, so a new one assumes that it has already missed a renewal.
    private long _renewedAt = time.GetTimestamp() - (long)(2 * interval.TotalSeconds * time.TimestampFrequency);

    /// <summary>The time since the last successful renewal was sent.</summary>
    public TimeSpan Silence => time.GetElapsedTime(Volatile.Read(ref _renewedAt));

    /// <summary>Whether the node is short of CPU.</summary>
    public Func<bool> IsStarved { get; init; } = () => false;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            var renewed = await TryRenewAsync(cancellationToken);
            await Task.Delay(renewed ? Polling.Align(interval) : s_retry, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>One attempt; false when it has to be repeated.</summary>
    internal async Task<bool> TryRenewAsync(CancellationToken cancellationToken)
    {
        // A retry takes two requests. A starved node that gave each retry up early would never finish one.
        using var deadline = new CancellationTokenSource(_failures > 0 && IsStarved() ? 3 * interval : interval, time);
        using var limited = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, deadline.Token);
        try
        {
            var sentAt = time.GetTimestamp();
            await RenewAsync(limited.Token);
            Volatile.Write(ref _renewedAt, sentAt);
            if (_failures > 0)
            {
                logger.LogInformation("Renewed the lease of node {Node} after {Failures} failures", nodeName, _failures);
            }

            _failures = 0;
            return true;
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            return false;
        }
        catch (Exception e) when (e is ApiException or ApiUnavailableException or OperationCanceledException or JsonException)
        {
            // What is known of the lease may be why: it is read anew.
            _last = null;
            if (_failures++ == 0)
            {
                logger.LogWarning("Failed to renew the lease of node {Node}: {Error}", nodeName, e.Message);
            }

            return false;
        }
    }

    private async Task RenewAsync(CancellationToken cancellationToken)
    {
        _last ??= await client.FindAsync<Lease>(LeaseNamespace, nodeName, cancellationToken);
        if (_last is null)
        {
            var owner = await client.FindAsync<Node>(null, nodeName, cancellationToken);
            var fresh = new Lease { Metadata = new ObjectMeta { Name = nodeName, Namespace = LeaseNamespace } };
            Fill(fresh, owner);
            _last = await client.CreateAsync(fresh, cancellationToken);
            return;
        }

        var next = new Lease { Metadata = _last.Metadata, Spec = _last.Spec };
        var lacksOwner = next.Metadata.OwnerReferences is not { Count: > 0 };
        Fill(next, lacksOwner ? await client.FindAsync<Node>(null, nodeName, cancellationToken) : null);
        _last = await client.UpdateAsync(next, cancellationToken);
    }

    private void Fill(Lease lease, Node? owner)
    {
        lease.Spec ??= new LeaseSpec();
        lease.Spec.HolderIdentity = nodeName;
        lease.Spec.LeaseDurationSeconds = (int)duration.TotalSeconds;
        lease.Spec.RenewTime = time.GetUtcNow();
        if (owner is not null)
        {
            lease.Metadata.OwnerReferences = [new OwnerReference { ApiVersion = "v1", Kind = "Node", Name = nodeName, Uid = owner.Metadata.Uid }];
        }
    }
}
