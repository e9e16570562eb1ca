using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Primitives;

namespace Trireme.Volumes.Controllers;

/// <summary>An object asks for something that the driver cannot do, or cannot do yet.</summary>
internal sealed class VolumeRequestException(string message) : ExpectedException(message);

/// <summary>Reconciles each object of a kind when it changes. Failures become events, and are retried.</summary>
internal abstract class Reconciler<T>
    where T : class, IKubernetesObject<T>
{
    private const int Workers = 8;

    private readonly IInformerFactory _informers;
    private readonly WorkQueue<NamespacedName> _queue;
    private readonly ConcurrentDictionary<NamespacedName, string> _loggedErrors = new();

    protected Reconciler(VolumeContext context, IInformerFactory informers, int maxRetrySeconds = 15)
    {
        Context = context;
        _informers = informers;
        _queue = new(context.Time, TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(maxRetrySeconds));
        Watch<T>(informers, changed => Enqueue(changed.Metadata.Namespace, changed.Metadata.Name));
    }

    protected VolumeContext Context { get; }

    protected IApiClient Client => Context.Client;

    /// <summary>The reason of the event for a failure.</summary>
    protected abstract string FailureReason { get; }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var queue = _queue;
        await _informers.WaitForSyncAsync(cancellationToken);

        // Copying or deleting a large volume can take hours.
        await Task.WhenAll(
            Enumerable
                .Range(0, Workers)
                .Select(_ => queue.WorkAsync(ProcessAsync, cancellationToken, LoopWatch.Unbounded))
        );
    }

    /// <summary>Returns when to look again even without a change; null for never.</summary>
    internal abstract Task<TimeSpan?> ReconcileAsync(T cached, CancellationToken cancellationToken);

    protected static void Watch<TOther>(IInformerFactory informers, Action<TOther> changed)
        where TOther : class, IKubernetesObject<TOther> =>
        informers
            .For<TOther>()
            .AddEventHandler(new ResourceEventHandler<TOther>(changed, (_, now) => changed(now), changed));

    protected void Enqueue(string? @namespace, string? name) =>
        _queue.Add(new NamespacedName(@namespace ?? "", name ?? ""));

    /// <summary>Whether the cached version is the newest. If not, the informer will bring that one.</summary>
    protected async Task<bool> IsCurrentAsync(T cached, CancellationToken cancellationToken)
    {
        var stored = await Client.FindAsync<T>(cached.Metadata.Namespace, cached.Metadata.Name!, cancellationToken);
        return stored?.Metadata.ResourceVersion == cached.Metadata.ResourceVersion;
    }

    private async Task ProcessAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (_informers.For<T>().Indexer.Get(key.Namespace, key.Name) is not { } cached)
        {
            _queue.Forget(key);
            _loggedErrors.TryRemove(key, out _);
            return;
        }

        try
        {
            if (await ReconcileAsync(cached, cancellationToken) is { } delay)
            {
                _queue.AddAfter(key, delay);
            }

            _queue.Forget(key);
            _loggedErrors.TryRemove(key, out _);
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
        {
            _queue.AddRateLimited(key);
            if (
                e
                is not (
                    ApiUnavailableException
                    or ApiException { IsConflict: true }
                    or ApiException { IsNotFound: true }
                )
            )
            {
                var isRepeated = _loggedErrors.TryGetValue(key, out var logged) && logged == e.Message;
                _loggedErrors[key] = e.Message;
                Context.Logger.Log(
                    isRepeated ? LogLevel.Debug : LogLevel.Warning,
                    ExpectedFailure.Is(e) ? null : e,
                    "{Kind} {Key}: {Error}",
                    T.Resource.Kind,
                    key,
                    e.Message
                );
                Context.Events.Event(cached, "Warning", FailureReason, e.Message);
            }
        }
    }
}
