using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Api.Models.Flowcontrol.V1;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.FlowControl;

/// <summary>
/// Priority and fairness: sorts requests into priority levels by the flow schemas in the API, and before those are there by the ones that
/// every cluster begins with.
/// </summary>
/// <remarks>https://kubernetes.io/docs/concepts/cluster-administration/flow-control/. Left out: seats by width of a list.</remarks>
public sealed class FlowController : IDisposable
{
    private const string Group = "flowcontrol.apiserver.k8s.io";
    private const string CatchAll = "catch-all";

    private readonly int _totalConcurrency;
    private readonly ILogger<FlowController> _log;
    private readonly Lock _lock = new();
    private readonly SortedDictionary<string, FlowSchema> _schemas = new(StringComparer.Ordinal);
    private readonly SortedDictionary<string, PriorityLevelConfiguration> _configurations = new(StringComparer.Ordinal);
    private readonly Dictionary<string, LevelSeats> _levels = new(StringComparer.Ordinal);
    private readonly List<IDisposable> _subscriptions = [];
    private readonly SeatPool _pool = new();
    private volatile Configuration _current = new([], new Dictionary<string, LevelSeats>());

    public FlowController(
        int totalConcurrency, IReadOnlyList<FlowSchema> schemas, IReadOnlyList<PriorityLevelConfiguration> levels, IResourceReader? reader, ILogger<FlowController> log)
    {
        (_totalConcurrency, _log) = (totalConcurrency, log);
        foreach (var schema in schemas)
        {
            _schemas[schema.Metadata.Name!] = schema;
        }

        foreach (var level in levels)
        {
            _configurations[level.Metadata.Name!] = level;
        }

        Rebuild();
        if (reader is not null)
        {
            _subscriptions.Add(reader.Subscribe(Group, "flowschemas", new Observer<FlowSchema>(this, _schemas)));
            _subscriptions.Add(reader.Subscribe(Group, "prioritylevelconfigurations", new Observer<PriorityLevelConfiguration>(this, _configurations)));
        }
    }

    /// <summary>The levels, and the slots of Leases and events beside each; for metrics.</summary>
    public IEnumerable<PriorityLevel> Levels => _current.Levels.Values.SelectMany(level => level.All);

    /// <summary>The schema of least precedence value that matches, its level, and the flow within it.</summary>
    public Classification Classify(RequestInfo info, UserInfo user)
    {
        var current = _current;
        foreach (var schema in current.Schemas)
        {
            if (FlowSchemaMatcher.Matches(schema, info, user) && current.Levels.TryGetValue(schema.Spec!.PriorityLevelConfiguration?.Name ?? "", out var level))
            {
                var flow = schema.Spec.DistinguisherMethod?.Type switch
                {
                    "ByUser" => TenantOf(user),
                    "ByNamespace" => info.Namespace.Length > 0 ? info.Namespace : "-",
                    _ => null,
                };
                return new Classification(schema.Metadata.Name!, level.For(info), new FlowKey(schema.Metadata.Name!, flow)) { SchemaUid = schema.Metadata.Uid, LevelUid = level.Uid };
            }
        }

        // The mandatory schemas match everything, unless somebody broke them.
        return new Classification(CatchAll, current.Levels[CatchAll].For(info), new FlowKey(CatchAll, TenantOf(user)));
    }

    /// <summary>Accounts of one namespace count as one user: who may make one there can make as many as he likes.</summary>
    private static string TenantOf(UserInfo user) =>
        ServiceAccountName.TryParse(user.Name, out var account) ? $"{UserInfo.ServiceAccountPrefix}{account.Namespace}" : user.Name;

    public void Dispose() => _subscriptions.ForEach(s => s.Dispose());

    private void Rebuild()
    {
        var shares = Math.Max(1, _configurations.Values.Sum(SharesOf));
        foreach (var (name, configuration) in _configurations)
        {
            if (!_levels.TryGetValue(name, out var level))
            {
                _levels[name] = level = new LevelSeats(name);
            }

            var limits = configuration.Spec?.Limited;
            var concurrency = (int)Math.Ceiling(_totalConcurrency * (double)SharesOf(configuration) / shares);
            level.Uid = configuration.Metadata.Uid;
            level.Ordinary.Share(_pool, limits?.LendablePercent ?? configuration.Spec?.Exempt?.LendablePercent ?? 0, limits?.BorrowingLimitPercent);
            var queuing = limits?.LimitResponse is { Type: "Queue" } response ? response.Queuing : null;
            level.Configure(configuration.Spec?.Type == "Exempt", concurrency, queuing is null ? 0 : queuing.QueueLengthLimit > 0 ? queuing.QueueLengthLimit * Math.Max(1, queuing.HandSize) : 50);
        }

        if (!_levels.ContainsKey(CatchAll))
        {
            var catchAll = new LevelSeats(CatchAll);
            catchAll.Configure(isExempt: false, Math.Max(1, _totalConcurrency / 50), 0);
            _levels[CatchAll] = catchAll;
        }

        _pool.SetLevels(_configurations.Keys.Select(name => _levels[name].Ordinary));
        _current = new Configuration(
            [.. _schemas.Values.OrderBy(s => s.Spec?.MatchingPrecedence ?? int.MaxValue).ThenBy(s => s.Metadata.Name, StringComparer.Ordinal)],
            new Dictionary<string, LevelSeats>(_levels, StringComparer.Ordinal));
    }

    private static long SharesOf(PriorityLevelConfiguration level) =>
        level.Spec?.Limited is { } limited ? limited.NominalConcurrencyShares ?? 30 : level.Spec?.Exempt?.NominalConcurrencyShares ?? 0;

    private sealed record Configuration(IReadOnlyList<FlowSchema> Schemas, IReadOnlyDictionary<string, LevelSeats> Levels);

    private sealed class Observer<T>(FlowController owner, SortedDictionary<string, T> objects) : IResourceObserver
        where T : class, IKubernetesObject<T>
    {
        public void OnChange(ResourceChangeType type, CachedObject obj)
        {
            try
            {
                var value = type == ResourceChangeType.Deleted ? null : ModelJson.Read<T>(obj.Json.Span);
                lock (owner._lock)
                {
                    if (value is null)
                    {
                        objects.Remove(obj.Name);
                    }
                    else
                    {
                        objects[obj.Name] = value;
                    }

                    owner.Rebuild();
                }
            }
            catch (JsonException e)
            {
                owner._log.LogError("Failed to decode {Resource} {Name}, keeping the previous version: {Cause}", T.Resource.Plural, obj.Name, e.Message);
            }
        }

        public void OnSynced()
        {
        }
    }
}

/// <summary>Where a request belongs.</summary>
/// <param name="Schema">Flow schema that matched.</param>
/// <param name="Level">Its priority level, or the slots that Leases or events have beside it.</param>
/// <param name="Flow">The queue within the level.</param>
public readonly record struct Classification(string Schema, PriorityLevel Level, FlowKey Flow)
{
    /// <summary>UID of the schema; null until it is stored. Responses carry UIDs because not every client may know the names.</summary>
    public string? SchemaUid { get; init; }

    /// <summary>UID of the level; null until it is stored.</summary>
    public string? LevelUid { get; init; }
}
