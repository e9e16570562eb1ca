using Grpc.Core;
using Microsoft.Extensions.Logging;
using Trireme.Primitives;
using Trireme.Storage.Etcd.Rpc;

namespace Trireme.Storage.Etcd.Transport;

/// <summary>Keeps the pool's members those of the cluster: who was told of one when the cluster was young survives its loss.</summary>
internal sealed class MemberFollower(MemberPool pool, EtcdOptions options, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(5);

    // With three voters, one of them on this machine, the loss of one leaves a member that knows the others.
    private static readonly TimeSpan s_intervalAtRest = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_intervalUntilSeen = TimeSpan.FromSeconds(0.5);

    private ulong _local; // id of the member that is reached on the loopback; 0 until it has answered

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var pause = s_intervalUntilSeen;
            if (pool.Current is { } session)
            {
                try
                {
                    var deadline = (time.GetUtcNow() + options.AttemptTimeout).UtcDateTime;
                    var list = await session.Channel.Cluster.MemberListAsync(new MemberListRequest(), null, deadline, cancellationToken).ResponseAsync;
                    pool.Update(Endpoints(session.Member.Endpoint, list));
                    var isAtRest = list.Members.Count >= 3 && list.Members.All(m => !m.IsLearner) && list.Members.Any(m => m.Id == _local);
                    pause = isAtRest ? s_intervalAtRest : s_interval;
                }
                catch (RpcException e) when (!cancellationToken.IsCancellationRequested)
                {
                    logger.LogDebug("Failed to get the member list from etcd member {Endpoint}: {Reason}", session.Member.Endpoint, e.Status.Detail);
                }
                catch (RpcException)
                {
                    return;
                }
                catch (ObjectDisposedException)
                {
                    // The connection was given up meanwhile.
                }
            }

            await Polling.NextAsync(pause, time, cancellationToken);
        }
    }

    /// <summary>Voting members as they announce themselves. What was given on this machine's loopback comes first and stays: it is the nearest member, and
    /// works when the machine has lost its network.</summary>
    private List<Uri> Endpoints(Uri asked, MemberListResponse list)
    {
        var local = options.Endpoints.Where(e => e.IsLoopback).ToList();
        _local = local.Contains(asked) ? list.Header.MemberId : _local;
        var announced = list.Members
            .Where(m => !m.IsLearner && m.Id != _local)
            .SelectMany(m => m.ClientUrls)
            .Select(url => Uri.TryCreate(url, UriKind.Absolute, out var uri) ? uri : null)
            .OfType<Uri>();
        return [.. local.Concat(announced).Distinct()];
    }
}
