using Trireme.Storage.Etcd;
using Trireme.Storage.Etcd.Membership;

namespace Trireme.Cluster.Membership;

/// <summary>Lists etcd's members for reports. Busy members get time to answer before the quorum counts as lost.</summary>
public static class QuorumSurvey
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(500);

    /// <summary>Longer than an election, and than an API server waits for a write.</summary>
    public static TimeSpan DefaultTimeout { get; } = TimeSpan.FromSeconds(10);

    /// <summary>Returns soon after a majority has a leader, or else after <paramref name="timeout"/>.</summary>
    /// <returns>Null if no member answers.</returns>
    public static async Task<IReadOnlyList<EtcdMember>?> ListAsync(
        EtcdOptions options,
        TimeSpan timeout,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        // A busy member's kernel still connects at once, and a long wait would hide that a lost one has returned.
        var surveyOptions = options with { AttemptTimeout = timeout, ConnectTimeout = options.AttemptTimeout };
        using var client = new EtcdClusterClient(surveyOptions, time);
        using var etcd = new EtcdMembers(client);
        using var deadline = new CancellationTokenSource(timeout, time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellationToken);
        var started = time.GetTimestamp();
        EtcdMember[]? members = null;
        try
        {
            members = await etcd.ListUnprobedAsync(stop.Token);
            await Task.WhenAll(Enumerable.Range(0, members.Length).Select(index => AskAsync(members, index)));
        }
        catch (Exception error) when (error is OperationCanceledException or MembershipException { IsTransient: true })
        {
            cancellationToken.ThrowIfCancellationRequested();
        }

        return members;

        async Task AskAsync(EtcdMember[] all, int index)
        {
            while (true)
            {
                var member = await etcd.ProbeAsync(all[index] with { Status = null }, stop.Token);
                var elapsed = time.GetElapsedTime(started);
                lock (all)
                {
                    all[index] = member with { IsSlow = member.IsHealthy && elapsed > options.AttemptTimeout };
                    if (Quorum.Of(all).IsHeld)
                    {
                        // The others are judged against the majority, so that a dead one delays the report little.
                        deadline.CancelAfter(options.AttemptTimeout);
                        return;
                    }
                }

                if (member.IsHealthy)
                {
                    return;
                }

                await Task.Delay(s_pause, time, stop.Token);
            }
        }
    }
}
