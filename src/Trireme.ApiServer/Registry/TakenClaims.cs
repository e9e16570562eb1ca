using Trireme.Storage;

namespace Trireme.ApiServer.Registry;

/// <summary>The claims that one request has found in other hands, so that its next attempt chooses among the rest.</summary>
/// <remarks>Nothing is read while guessing works, as it does in a range with much room. Not thread-safe.</remarks>
internal sealed class TakenClaims
{
    // After so many bad guesses the range is crowded, and reading it is cheaper than guessing on.
    private const int Guesses = 3;

    private HashSet<string>? _keys;

    /// <summary>Whether the claim of this key is known to be held.</summary>
    public bool Contains(string key) => _keys?.Contains(key) ?? false;

    /// <summary>Notes a claim that a commit has met; after a few, all of its kind.</summary>
    /// <returns>False when it was known: then it was asked for, not chosen.</returns>
    public async ValueTask<bool> AddAsync(Claim claim, IRevisionedStore store, string root, CancellationToken cancellationToken)
    {
        if (!(_keys ??= new(StringComparer.Ordinal)).Add(claim.Key))
        {
            return false;
        }

        if (_keys.Count > Guesses)
        {
            var held = await store.ListAsync(new ListRequest(root + claim.Key[..(claim.Key.LastIndexOf('/') + 1)]), cancellationToken);
            _keys.UnionWith(held.Entries.Select(entry => entry.Key[root.Length..]));
        }

        return true;
    }
}
