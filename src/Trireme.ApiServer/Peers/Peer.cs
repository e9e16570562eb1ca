using Trireme.Api.Schema;
using Trireme.ApiServer.Connect;
using Trireme.ApiServer.Presence;

namespace Trireme.ApiServer.Peers;

/// <summary>Another API server, whose built-in resources are not those of this one. But for its health it changes under the lock of the <see cref="PeerDirectory"/>.</summary>
internal sealed class Peer(ConnectTarget target, string digest, long seenAt)
{
    private readonly CancellationTokenSource _replaced = new();
    private long _renewedAt = seenAt;
    private volatile bool _hasFailed;

    /// <summary>Where it listens.</summary>
    public ConnectTarget Target => target;

    /// <summary>What its Lease says that it serves.</summary>
    public string Digest => digest;

    /// <summary>What it serves and this server does not; null until it has told.</summary>
    public IReadOnlyList<ResourceDefinition>? Resources { get; set; }

    /// <summary>The question for <see cref="Resources"/>, while it is open.</summary>
    public Task? Asking { get; set; }

    /// <summary>Whether such a question has come to an end, answered or not.</summary>
    public bool WasAsked { get; set; }

    /// <summary>Cancelled when its Lease has come to say something else: an answer is of no use then.</summary>
    public CancellationToken Replaced => _replaced.Token;

    /// <summary>Runs since its Lease is gone.</summary>
    public ITimer? Leaving { get; set; }

    /// <summary>Whether others are tried first. It is tried all the same: without a quorum no Lease is renewed, and reads go on.</summary>
    public bool IsSuspect(TimeProvider time) => _hasFailed || Leaving is not null || time.GetElapsedTime(Volatile.Read(ref _renewedAt)) > ServerLeases.LeaseDuration;

    /// <summary>Notes that a request did not reach it.</summary>
    public void Failed() => _hasFailed = true;

    /// <summary>Notes that its Lease was written.</summary>
    public void Renewed(long timestamp)
    {
        Leaving?.Dispose();
        (Leaving, _hasFailed) = (null, false);
        Volatile.Write(ref _renewedAt, timestamp);
    }

    /// <summary>Ends the question that is open.</summary>
    public void Replace() => _ = _replaced.CancelAsync();
}
