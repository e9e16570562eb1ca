using Trireme.Api;
using Trireme.ApiServer.Cacher;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Registry;

/// <summary>
/// Bounds what the objects of one namespace take together, so that nobody who may write there can fill the store, and every server's caches, for all others.
/// </summary>
/// <remarks>
/// Counted from the caches, and not at every write: after a measurement a part of what is left is given on credit, small enough that several servers that
/// do so at once stay below the bound. Earlier versions of objects, which the store keeps until it is compacted, are not counted. Thread-safe.
/// </remarks>
/// <param name="maxBytes">The bound; 0 for none.</param>
/// <param name="caches">All caches of the server; several may show the same objects in different versions.</param>
internal sealed class NamespaceRoom(long maxBytes, Func<IEnumerable<WatchCache>> caches)
{
    private const int CreditPart = 8;

    // Less, for others may fill the nodes' half meanwhile. Still enough for hundreds of pods that report their status.
    private const int CreditPartOfNodes = 1024;
    private const int CreditsMax = 10_000;

    private readonly Lock _lock = new();
    private readonly Dictionary<(string Namespace, bool IsNode), long> _credits = []; // bytes that may be added before the next measurement

    /// <summary>Demands room for an object that is new or grows.</summary>
    /// <exception cref="ApiStatusException">403: the namespace has none left.</exception>
    public void Demand(WriteRequest request, string name, long growth)
    {
        var isNode = request.User.NodeName is not null;
        if (maxBytes == 0 || growth <= 0 || request.Namespace is not { } @namespace || request.IsForTheCluster || TryTakeCredit((@namespace, isNode), growth))
        {
            return;
        }

        // Nodes may write events and mirror pods everywhere: none of them fills a namespace so that its own people find no room.
        var bound = isNode ? maxBytes / 2 : maxBytes;
        var used = Measure(@namespace);
        if (used + growth > bound)
        {
            throw new ApiStatusException(ApiStatus.Forbidden(
                request.Resource.Definition.GroupResource,
                name,
                $"exceeded quota: size of all objects in namespace {@namespace}, requested: {Text(growth)}, used: {Text(used)}, limited: {Text(bound)}"));
        }

        lock (_lock)
        {
            if (_credits.Count == CreditsMax)
            {
                // Namespaces come and go; forgetting one costs a measurement.
                _credits.Clear();
            }

            _credits[(@namespace, isNode)] = (bound - used - growth) / (isNode ? CreditPartOfNodes : CreditPart);
        }
    }

    private bool TryTakeCredit((string, bool) account, long growth)
    {
        lock (_lock)
        {
            if (!_credits.TryGetValue(account, out var credit) || credit < growth)
            {
                return false;
            }

            _credits[account] = credit - growth;
            return true;
        }
    }

    public long Measure(string @namespace) => caches()
        .Where(c => c.Resource.Namespaced)
        .DistinctBy(c => c.Resource.Prefix)
        .Sum(c => c.Read().Snapshot.Range(c.Resource.PrefixOf(@namespace)).Measure().Utf8Length);

    private static string Text(long bytes) => Quantity.Of(bytes, QuantityFormat.BinarySI).ToString();
}
