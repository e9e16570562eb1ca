using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Admission;

/// <summary>
/// What the objects of one resource take together in each namespace, counted from the cache's changes: asking costs the changes since the last time, not the
/// namespace.
/// </summary>
/// <remarks>
/// The cache tells of a change before it says that it has come so far. So who waits until the cache is current (<see cref="IResourceReader.WaitUntilCurrentAsync"/>)
/// and asks then gets a sum in which every write that was acknowledged before is counted.
/// </remarks>
internal sealed class QuotaLedger : IResourceObserver
{
    private readonly ResourceDefinition _definition;

    // Guards the accounts. The cache's loop takes it, so no object is read under it.
    private readonly Lock _lock = new();
    private readonly Dictionary<string, Account> _accounts = new(StringComparer.Ordinal);

    public QuotaLedger(IResourceReader reader, ResourceDefinition definition)
    {
        _definition = definition;
        reader.Subscribe(definition.Group, definition.Plural, this);
    }

    /// <summary>What is taken of each of these resources by the objects that a quota is about.</summary>
    public Dictionary<string, decimal> Used(string @namespace, ApiDocument quota, IReadOnlyCollection<string> resources)
    {
        Account? account;
        lock (_lock)
        {
            if (!_accounts.TryGetValue(@namespace, out account))
            {
                return [];
            }
        }

        lock (account.Counting)
        {
            Count(account);
            lock (_lock)
            {
                if (QuotaScopes.AreNone(quota))
                {
                    return resources.ToDictionary(r => r, r => account.Totals.GetValueOrDefault(r));
                }

                List<Share> shares = [.. account.Lines.Values.Select(l => l.Share).OfType<Share>().Where(s => QuotaScopes.Match(quota, _definition, s.Traits))];
                return resources.ToDictionary(r => r, r => shares.Sum(s => s.Usage.GetValueOrDefault(r)));
            }
        }
    }

    /// <inheritdoc/>
    public void OnChange(ResourceChangeType type, CachedObject obj)
    {
        lock (_lock)
        {
            if (type == ResourceChangeType.Deleted)
            {
                if (_accounts.TryGetValue(obj.Namespace, out var old) && old.Lines.Remove(obj.Name, out var line))
                {
                    old.Changed.Remove(obj.Name);
                    old.Add(line.Share, -1);
                    if (old.Lines.Count == 0)
                    {
                        _accounts.Remove(obj.Namespace);
                    }
                }

                return;
            }

            if (!_accounts.TryGetValue(obj.Namespace, out var account))
            {
                _accounts[obj.Namespace] = account = new Account();
            }

            account.Changed.Add(obj.Name);
            account.Lines[obj.Name] = new Line(obj, account.Lines.GetValueOrDefault(obj.Name)?.Share);
        }
    }

    /// <inheritdoc/>
    public void OnSynced()
    {
    }

    /// <summary>Reads what has changed, one caller at a time: another that asks meanwhile needs the same sum.</summary>
    private void Count(Account account)
    {
        List<CachedObject> changed;
        lock (_lock)
        {
            changed = [.. account.Changed.Select(name => account.Lines[name].Object)];
        }

        List<Share> shares = [.. changed.Select(obj => Share.Of(_definition, ApiDocument.Parse(obj.Json.Span)))];
        lock (_lock)
        {
            foreach (var (obj, share) in changed.Zip(shares))
            {
                // What changed once more is read the next time; it came after what this caller waited for.
                if (account.Lines.TryGetValue(obj.Name, out var line))
                {
                    account.Add(line.Share, -1);
                    account.Add(share, 1);
                    account.Lines[obj.Name] = line with { Share = share };
                    if (line.Object == obj)
                    {
                        account.Changed.Remove(obj.Name);
                    }
                }
            }
        }
    }

    /// <summary>One namespace.</summary>
    private sealed class Account
    {
        public Lock Counting { get; } = new();

        public Dictionary<string, Line> Lines { get; } = new(StringComparer.Ordinal);

        /// <summary>Objects of which not the newest version is counted.</summary>
        public HashSet<string> Changed { get; } = new(StringComparer.Ordinal);

        /// <summary>Sum of all shares in <see cref="Lines"/>.</summary>
        public Dictionary<string, decimal> Totals { get; } = new(StringComparer.Ordinal);

        public void Add(Share? share, int sign)
        {
            foreach (var (resource, amount) in share?.Usage ?? [])
            {
                Totals[resource] = Totals.GetValueOrDefault(resource) + (sign * amount);
            }
        }
    }

    /// <summary>An object, and what is counted of it; null before it was read for the first time.</summary>
    private sealed record Line(CachedObject Object, Share? Share);

    /// <summary>What an object takes, and what the scopes of quotas ask of it.</summary>
    private sealed record Share(Dictionary<string, decimal> Usage, ScopeTraits Traits)
    {
        public static Share Of(ResourceDefinition definition, ApiDocument obj) => new(QuotaUsage.Of(definition, obj), ScopeTraits.Of(obj));
    }
}
