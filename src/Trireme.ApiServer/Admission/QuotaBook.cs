using System.Globalization;
using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.ApiServer.Requests;
using Trireme.Storage;

namespace Trireme.ApiServer.Admission;

/// <summary>What the objects that there are take of quotas, from the caches; and how a quota says so.</summary>
internal sealed class QuotaBook(IResourceReader reader, ResourceLookup lookup)
{
    /// <summary>Kinds of which one object may take more than another. Of all others only the number counts.</summary>
    private readonly Dictionary<string, Lazy<QuotaLedger>> _ledgers =
        new[] { "pods", "services", "persistentvolumeclaims" }.ToDictionary(r => r, r => new Lazy<QuotaLedger>(() => new QuotaLedger(reader, BuiltInResources.Find("", "v1", r)!)));

    /// <summary>What ResourceClaims take.</summary>
    public DeviceQuota Devices { get; } = new(reader);

    /// <summary>What the objects of one resource take, of those that the quota is about.</summary>
    /// <param name="group">API group; empty for the core group.</param>
    /// <param name="plural">The resource.</param>
    /// <param name="namespace">The quota's namespace.</param>
    /// <param name="quota">The quota, whose scopes choose among the objects.</param>
    /// <param name="names">What it limits, all of it taken by this resource (<see cref="QuotaUsage.TakenBy"/>).</param>
    private Dictionary<string, decimal> Used(string group, string plural, string @namespace, ApiDocument quota, IReadOnlyCollection<string> names)
    {
        if (group.Length == 0 && _ledgers.TryGetValue(plural, out var ledger))
        {
            var sums = ledger.Value.Used(@namespace, quota, names);
            return names.ToDictionary(n => n, n => sums.GetValueOrDefault(n));
        }

        // A quota may name a custom resource that is not defined yet.
        var count = reader.Has(group, plural) ? reader.List(group, plural, @namespace).Count : 0;
        return names.ToDictionary(n => n, n => n.EndsWith(DeviceQuota.ClassSuffix, StringComparison.Ordinal) ? 0m : count);
    }

    /// <summary>What is taken of everything that a quota limits.</summary>
    public Dictionary<string, decimal> Used(string @namespace, ApiDocument quota) =>
        Used(@namespace, quota, (quota.Spec?.GetObject("hard") ?? []).Select(h => h.Key));

    /// <summary>What is taken of some of its limits. Pods and ResourceClaims can take of the same one.</summary>
    public Dictionary<string, decimal> Used(string @namespace, ApiDocument quota, IEnumerable<string> names) =>
        names.GroupBy(QuotaUsage.TakenBy)
            .SelectMany(g => Used(g.Key.Group, g.Key.Plural, @namespace, quota, [.. g]))
            .ToDictionary(u => u.Key, u => u.Value + (QuotaScopes.AreNone(quota) ? Devices.Used(u.Key, @namespace) : 0));

    /// <summary>The write of a quota's status. It holds only if nothing was taken of the quota since it was read.</summary>
    /// <param name="namespace">The quota's namespace.</param>
    /// <param name="quota">The quota, as it was read; its status gets the new sums.</param>
    /// <param name="used">What is taken now, of as much as has changed.</param>
    public (Condition Condition, Operation Operation) Write(string @namespace, ApiDocument quota, IEnumerable<KeyValuePair<string, decimal>> used)
    {
        var version = new Revision(long.Parse(quota.Metadata.ResourceVersion!, CultureInfo.InvariantCulture));
        var hard = quota.Spec?.GetObject("hard") ?? [];
        var status = quota.Root.GetOrAddObject("status");
        status.Set("hard", hard.DeepClone());
        var told = status.GetOrAddObject("used");
        foreach (var name in told.Select(u => u.Key).Where(u => hard[u] is null).ToList())
        {
            told.Remove(name);
        }

        foreach (var (resource, amount) in used)
        {
            told.Set(resource, QuotaUsage.Text(resource, amount));
        }

        var key = lookup.Key("", "resourcequotas", @namespace, quota.Metadata.Name!);
        return (new Condition(key, version), Operation.Put(key, quota.ToStoredUtf8()));
    }
}
