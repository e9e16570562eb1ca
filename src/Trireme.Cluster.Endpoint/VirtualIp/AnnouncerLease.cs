using System.Net;
using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Primitives;

namespace Trireme.Cluster.VirtualIp;

/// <summary>Decides which holder of the virtual IP announces it. Writes nothing while there is only one.</summary>
/// <remarks>
/// A rival challenges the Lease with an annotation, and takes it if no renewal follows. A candidate of an earlier
/// release does not challenge: it takes the unrenewed Lease, and then keeps it by renewing all the time.
/// </remarks>
internal sealed class AnnouncerLease(IApiClient client, string identity, TimeProvider time, ILogger logger)
{
    public const string Namespace = "kube-system";
    public const string Name = "trireme-virtual-ip";

    private const string Challenge = "trireme.dev/challenged-by";
    private const int DurationSeconds = 3;
    private const int WatchSeconds = 300;

    // For a request, and for the holder's answer to a challenge.
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_retryAfterRefusal = TimeSpan.FromMinutes(10);

    private Lease? _known;
    private long _renewedAt;
    private long? _challengedAt;
    private long? _watchRefusedAt;
    private bool _wasAnswered;
    private volatile bool _isHeld;
    private volatile bool _isUnopposed;

    /// <summary>Raised when <see cref="IsHeld"/> turns true.</summary>
    public event Action? Acquired;

    /// <summary>Whether this machine is the one to announce. For any thread.</summary>
    public bool IsHeld => _isHeld;

    /// <summary>Whether the holder has not answered this machine's first challenge so far. For any thread.</summary>
    /// <remarks>A holder that is cut off announces for a few more seconds, and clients would stay with it.</remarks>
    public bool IsUnopposed => _isUnopposed;

    /// <summary>Campaigns until cancelled, then releases the Lease.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (!cancellationToken.IsCancellationRequested)
            {
                await ReconcileAsync(cancellationToken);
                await Polling
                    .NextAsync(_isHeld ? Polling.Tick : Polling.Tick / 2, time, cancellationToken)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (_isHeld)
                {
                    await WaitForChangeAsync(cancellationToken);
                }
            }
        }
        finally
        {
            _isHeld = false;
            await ReleaseAsync();
        }
    }

    /// <summary>Reads the Lease once, and takes, renews or challenges it as needed.</summary>
    internal async Task ReconcileAsync(CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(s_timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            var lease = _isHeld
                ? await client.FindCachedAsync<Lease>(Namespace, Name, either.Token)
                : await client.FindAsync<Lease>(Namespace, Name, either.Token);
            _known = await DecideAsync(lease, either.Token);
            var wasHeld = _isHeld;
            _isHeld = IsOwn(_known);
            _isUnopposed = !_isHeld && !_wasAnswered && _challengedAt is not null;
            if (_isHeld && !wasHeld)
            {
                logger.LogInformation("Became leader of {Lease} as {Identity}", Name, identity);
                Acquired?.Invoke();
            }
        }
        catch (Exception error) when (IsTransient(error))
        {
            logger.LogDebug("Lease {Lease} could not be checked: {Reason}", Name, error.Message);
            (_isHeld, _isUnopposed) = (false, false);
        }
    }

    private static bool IsTransient(Exception error) =>
        error is ApiException or ApiUnavailableException or OperationCanceledException or JsonException
        || ExpectedFailure.Is(error);

    private bool IsOwn(Lease lease) => lease.Spec?.HolderIdentity == identity;

    private async Task<Lease> DecideAsync(Lease? lease, CancellationToken cancellationToken)
    {
        if (lease is null)
        {
            var first = new Lease
            {
                Metadata = new ObjectMeta { Namespace = Namespace, Name = Name },
            };
            return await client.CreateAsync(Renewed(first), cancellationToken);
        }

        var isChallenged = lease.Metadata.Annotations?.ContainsKey(Challenge) == true;
        if (IsOwn(lease))
        {
            return isChallenged ? await client.UpdateAsync(Renewed(lease), cancellationToken) : lease;
        }

        if (
            _known is null
            || _known.Spec?.HolderIdentity != lease.Spec?.HolderIdentity
            || _known.Spec?.RenewTime != lease.Spec?.RenewTime
        )
        {
            _wasAnswered = _known is not null;
            (_known, _renewedAt, _challengedAt) = (lease, time.GetTimestamp(), null);
        }

        _challengedAt = isChallenged ? _challengedAt ?? time.GetTimestamp() : null;
        var isUnanswered = _challengedAt is { } challenged && time.GetElapsedTime(challenged) >= s_timeout;
        var hasExpired = isUnanswered && time.GetElapsedTime(_renewedAt).TotalSeconds >= DurationSeconds;
        if (hasExpired || string.IsNullOrEmpty(lease.Spec?.HolderIdentity))
        {
            return await client.UpdateAsync(Renewed(lease), cancellationToken);
        }

        if (isChallenged)
        {
            return lease;
        }

        var challenge = lease.Clone();
        (challenge.Metadata.Annotations ??= [])[Challenge] = identity;
        return await client.UpdateAsync(challenge, cancellationToken);
    }

    private Lease Renewed(Lease old)
    {
        var lease = old.Clone();
        lease.Metadata.Annotations?.Remove(Challenge);
        var spec = lease.Spec ??= new LeaseSpec();
        spec.RenewTime = time.GetUtcNow();
        spec.LeaseDurationSeconds = DurationSeconds;
        if (!IsOwn(old))
        {
            spec.HolderIdentity = identity;
            spec.AcquireTime = spec.RenewTime;
            spec.LeaseTransitions = old.Spec is null ? 0 : (spec.LeaseTransitions ?? 0) + 1;
        }

        return lease;
    }

    // Returns at once if the Lease cannot be watched, so that the caller polls.
    private async Task WaitForChangeAsync(CancellationToken cancellationToken)
    {
        if (_watchRefusedAt is { } refused && time.GetElapsedTime(refused) < s_retryAfterRefusal)
        {
            return;
        }

        // Starts with the current state, because the version of an unchanged Lease drops out of the history.
        var options = new ListOptions
        {
            FieldSelector = $"metadata.name={Name}",
            ResourceVersion = "0",
            TimeoutSeconds = WatchSeconds,
        };
        try
        {
            await foreach (var (type, lease) in client.WatchAsync<Lease>(Namespace, options, cancellationToken))
            {
                var isKnown = lease.Metadata.ResourceVersion == _known?.Metadata.ResourceVersion;
                if (type != WatchEventType.Bookmark && !isKnown)
                {
                    return;
                }
            }
        }
        catch (ApiException error) when (error.Code == HttpStatusCode.Forbidden)
        {
            logger.LogInformation("Lease {Lease} may not be watched, polling it", Name);
            _watchRefusedAt = time.GetTimestamp();
        }
        catch (Exception error) when (IsTransient(error))
        {
            logger.LogDebug("Watch of Lease {Lease} ended: {Reason}", Name, error.Message);
        }
    }

    private async Task ReleaseAsync()
    {
        if (_known is null || !IsOwn(_known))
        {
            return;
        }

        var lease = Renewed(_known);
        lease.Spec!.HolderIdentity = "";
        using var timeout = new CancellationTokenSource(Polling.Tick, time);
        try
        {
            await client.UpdateAsync(lease, timeout.Token);
        }
        catch (Exception error) when (IsTransient(error))
        {
            logger.LogDebug("Lease {Lease} could not be released: {Reason}", Name, error.Message);
        }
    }
}
