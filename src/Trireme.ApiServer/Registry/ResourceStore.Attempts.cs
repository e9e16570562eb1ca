using Trireme.Api;
using Trireme.ApiServer.Requests;
using Trireme.Storage;

namespace Trireme.ApiServer.Registry;

/// <summary>A change is computed from one version and stored only on that one. When another change came first, it is computed again, from the newest.</summary>
internal sealed partial class ResourceStore
{
    /// <summary>More conflicts than this in a row on one object are told to the client.</summary>
    private const int AttemptsMax = 50;

    // How long a change is computed again on newer versions. One that took longer met a store or a network in trouble, of which its client may have heard only
    // that nothing came back: it may have given up and made the newer version itself, through another server. Less than any client waits.
    private static readonly TimeSpan s_recomputeTime = TimeSpan.FromSeconds(1.5);

    /// <summary>One attempt at a change.</summary>
    /// <param name="Entry">The version that it is computed from; null when there is no object.</param>
    /// <param name="IsFresh">Whether that came from the store: only then a refusal counts.</param>
    /// <param name="Number">Counts from 0.</param>
    /// <param name="Began">When the first one began.</param>
    private readonly record struct Attempt(StoredEntry? Entry, bool IsFresh, int Number, long Began);

    /// <summary>The cache nearly always has the newest version; a failure on its ground is repeated on the store's. Webhooks are too slow to be asked twice for that.</summary>
    private async ValueTask<Attempt> FirstAttemptAsync(WriteRequest request, string name)
    {
        var began = time.GetTimestamp();
        var key = request.Resource.Stored.Key(request.Namespace, name);
        return !admission.Configured.CallsOut(request.Resource.Definition) && Cached(request, name, key) is { } cached
            ? new Attempt(cached, IsFresh: false, 0, began)
            : new Attempt((await store.GetAsync(key, null, request.Cancelled)).Entry, IsFresh: true, 0, began);
    }

    /// <summary>Another attempt, on the store's newest version.</summary>
    /// <exception cref="ApiStatusException">409: there were too many, or they took too long.</exception>
    private async ValueTask<Attempt> NextAttemptAsync(WriteRequest request, string name, Attempt failed)
    {
        var newest = (await store.GetAsync(request.Resource.Stored.Key(request.Namespace, name), null, request.Cancelled)).Entry;
        var isLate = newest?.ModRevision != failed.Entry?.ModRevision && time.GetElapsedTime(failed.Began) > s_recomputeTime;
        return isLate || failed.Number + 1 == AttemptsMax
            ? throw new ApiStatusException(ApiStatus.ObjectModified(request.Resource.Definition.GroupResource, name))
            : new Attempt(newest, IsFresh: true, failed.Number + 1, failed.Began);
    }

    /// <summary>The newest version that the cache has, as a stored entry; null when it has none, or has it in another form.</summary>
    private static StoredEntry? Cached(WriteRequest request, string name, string key) =>
        request.Resource.Converter is null && request.Resource.Cache.Find(request.Namespace, name) is { } cached
            ? new StoredEntry(key, cached.Utf8, default, cached.Revision)
            : null;
}
