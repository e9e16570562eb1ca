using System.Collections.Concurrent;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Schema;
using Trireme.Api.Validation;
using Trireme.ApiServer.Admission;
using Trireme.ApiServer.Admission.Configured;
using Trireme.ApiServer.Cacher;
using Trireme.ApiServer.CustomResources;
using Trireme.ApiServer.Registry.Strategies;
using Trireme.ApiServer.Registry.Subresources;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Trash;
using Trireme.Storage;

namespace Trireme.ApiServer.Registry;

/// <summary>
/// Every resource of the API over one store: dispatches requests to the caches (reads) and to the generic registry (writes).
/// </summary>
/// <remarks>
/// Hardly anything here asks which kind it is: built-in kinds come from <see cref="BuiltInResources"/>, custom ones are added while running, and
/// what only one kind does is in its <see cref="ResourceStrategy"/> or its subresource handler.
/// </remarks>
public sealed partial class ResourceRegistry : IResourceRegistry
{
    private readonly ConcurrentDictionary<(string Group, string Version, string Plural), RegisteredResource> _resources = new();
    private readonly IReadOnlyList<ResourceDefinition> _builtIn;
    private volatile IReadOnlyList<ResourceDefinition> _definitions;
    private readonly IRevisionedStore _store;
    private readonly ResourceRegistryOptions _options;
    private readonly TimeProvider _time;
    private readonly ILoggerFactory _loggers;
    private readonly StoreReflector _reflector;
    private readonly ConsistentReads _consistentReads;
    private readonly CacheReads _reads;
    private readonly GetHandler _get;
    private readonly ListHandler _list;
    private readonly WatchHandler _watch;
    private readonly ResourceStore _objects;
    private readonly WriteHandlers _writes;
    private readonly Dictionary<(string Resource, string Subresource), ISubresourceHandler> _subresources;
    private readonly CustomResourceController _customResources;
    private readonly QuotaBook _quotas;
    private readonly StoreReserve _reserve;
    private readonly TrashKeeper _trashKeeper;
    private readonly TrashHandler _trash;

    /// <param name="options">Settings.</param>
    /// <param name="store">Where everything is; not disposed here.</param>
    /// <param name="time">Clock of timestamps, timeouts and loops.</param>
    /// <param name="loggers">Logs.</param>
    public ResourceRegistry(ResourceRegistryOptions options, IRevisionedStore store, TimeProvider time, ILoggerFactory loggers)
    {
        _options = options;
        _definitions = _builtIn = options.EmulatedVersion.Of([.. BuiltInResources.All, .. options.OptionalResources]);
        _store = store;
        _time = time;
        _loggers = loggers;
        var random = options.Seed is { } seed ? new Random(seed) : new Random();
        _reflector = new StoreReflector(store, options.StoreRoot, time, loggers.CreateLogger<StoreReflector>()) { StoreBytesAsync = options.StoreSpace?.BytesInUseAsync };
        _consistentReads = new ConsistentReads(store, _reflector, time) { Patience = options.StorePatience };
        _reads = new CacheReads(_reflector, _consistentReads, time);
        _get = new GetHandler(_reads, time);
        var serverId = random.Next();
        _list = new ListHandler(_reads, time, serverId);
        _watch = new WatchHandler(_reads, time, new Random(serverId));
        var names = new NameGenerator(random);
        var commits = new FencedCommits(store, () => _resources[("coordination.k8s.io", "v1", "leases")].Cache);
        var room = new NamespaceRoom(options.NamespaceBytesMax, () => _resources.Values.Select(r => r.Cache));
        _reserve = new StoreReserve(options.StoreSpace, () => _reflector.ChangedBytes, time);
        var lookup = new ResourceLookup(this, store, options.StoreRoot);
        _quotas = new QuotaBook(this, lookup);
        foreach (var definition in _definitions.Where(d => d.Supports("list") && !d.IsComputed))
        {
            Add(definition, StrategyTable.Of(definition, options, this, time));
        }

        var configured = new ConfiguredAdmission(this, lookup, this, new Loopback(this, new NoAuthorizer()), time);
        var admission = PluginTable.Create(lookup, this, _quotas, names, configured, options.AdmissionPlugins, options.PodSecurity, time);
        var trash = new TrashStore(store, options.StoreRoot, options.TrashRetention, time);
        _trash = new TrashHandler(trash);
        _trashKeeper = new TrashKeeper(trash, this, options.TrashBytesMax, _reserve.TryTakeSpare, time, loggers.CreateLogger<TrashKeeper>())
        {
            WarningsOf = new UndoWarnings(this, room.Measure, options.TrashBytesMax, time).Of,
            HasRoomForDataRecord = _reserve.TryTakeOrdinary,
        };
        _objects = new ResourceStore(store, commits, admission, room, _reserve, names, options.NewUid, time, options.StoreRoot) { FeatureGates = options.FeatureGates, Trash = _trashKeeper };
        _writes = new WriteHandlers(_objects, _reads, time);
        _subresources = SubresourceTable.Create(_objects, _reads, this, options.StoreRoot, time);
        _customStrategy = new CustomResourceStrategy(this);
        _customResources = CreateCustomResourceController();
        Subscribe(CustomResourceDefinitions.Group, CustomResourceDefinitions.Plural, _customResources);
    }

    /// <inheritdoc/>
    public Task HandleAsync(HttpContext http, RequestInfo info, UserInfo user)
    {
        return _resources.TryGetValue((info.Group, info.Version, info.Resource), out var resource)
            ? HandleAsync(http, info, user, resource)
            : HandleVirtualAsync(http, info, user);
    }

    /// <inheritdoc/>
    public Task HandleTrashAsync(HttpContext http, RequestInfo info, UserInfo user) => _trash.HandleAsync(http, info, user);

    /// <inheritdoc/>
    public Task AdmitConnectAsync(HttpContext http, RequestInfo info, UserInfo user)
    {
        // The query of a proxy is its target's, and none of our options.
        var request = new WriteRequest { Http = http, Info = info, User = user, Resource = _resources[(info.Group, info.Version, info.Resource)] };
        var kind = request.Resource.Definition.Subresources[info.Subresource].Kind!.Value.Kind;
        return _objects.AdmitAsync(request, AdmissionOperation.Connect, QueryOptions.OfConnect(http.Request.Query, info, kind));
    }

    private Task HandleAsync(HttpContext http, RequestInfo info, UserInfo user, RegisteredResource resource)
    {
        // A namespaced object has no path outside of its namespace; its collection does, to be read.
        if (resource.Definition.Namespaced && info.Namespace.Length == 0 && info.Verb is not ("list" or "watch"))
        {
            throw new ApiStatusException(info.IsNamed ? ApiStatus.NotFoundPath() : ApiStatus.MethodNotAllowed());
        }

        if (resource.Definition.IsCustom && ResourceScope.IsOutside(resource.Definition, info))
        {
            return PageNotFound.WriteAsync(http);
        }

        if (resource.Definition.IsCustom && CustomResourceDefinitions.Deprecation(resource.Definition) is { } deprecation)
        {
            new Warnings(http).Add(deprecation);
        }

        ResourceScope.Demand(resource.Definition, info);
        if (info.Subresource.Length == 0 && info.IsNamed == info.Verb is "create" or "list" or "watch" or "deletecollection")
        {
            throw new ApiStatusException(ApiStatus.MethodNotAllowed());
        }

        if (info.Subresource.Length > 0)
        {
            return HandleSubresourceAsync(http, info, user, resource);
        }

        if (!resource.Definition.Supports(info.Verb))
        {
            throw new ApiStatusException(ApiStatus.MethodNotAllowed());
        }

        if (_options.EmulatedVersion.Lacks("WatchList") && info.Verb == "watch" && http.Request.Query.ContainsKey("sendInitialEvents"))
        {
            throw new ApiStatusException(ApiStatus.InvalidOptions(
                "ListOptions", FieldError.Forbidden(FieldPath.Of("sendInitialEvents"), "sendInitialEvents is forbidden for watch unless the WatchList feature gate is enabled")));
        }

        return info.Verb switch
        {
            "get" => _get.HandleAsync(http, resource.Cache, info, resource.Tables),
            "list" => _list.HandleAsync(http, resource.Cache, info, resource.Tables),
            "watch" => _watch.HandleAsync(http, resource.Cache, info, resource.Tables),
            "create" => _writes.CreateAsync(WriteRequest.Create(http, info, user, resource)),
            "update" or "patch" => _writes.ChangeAsync(WriteRequest.Create(http, info, user, resource)),
            "delete" => _writes.DeleteAsync(WriteRequest.Create(http, info, user, resource)),
            "deletecollection" => _writes.DeleteCollectionAsync(WriteRequest.Create(http, info, user, resource)),
            _ => throw new ApiStatusException(ApiStatus.MethodNotAllowed()),
        };
    }

    private Task HandleSubresourceAsync(HttpContext http, RequestInfo info, UserInfo user, RegisteredResource resource)
    {
        if (!resource.Definition.Subresources.TryGetValue(info.Subresource, out var subresource))
        {
            throw new ApiStatusException(resource.Definition.IsCustom ? ApiStatus.NotFound(resource.Definition.GroupResource, info.Name) : ApiStatus.NotFoundPath());
        }

        if (!subresource.Verbs.Contains(info.Verb))
        {
            throw new ApiStatusException(ApiStatus.MethodNotAllowed());
        }

        if (_subresources.TryGetValue(("*", info.Subresource), out var handler)
            || _subresources.TryGetValue((resource.Definition.Plural, info.Subresource), out handler))
        {
            return handler.HandleAsync(http, info, user, resource);
        }

        return info.Verb switch
        {
            "get" => _get.HandleAsync(http, resource.Cache, info, resource.Tables),
            "update" or "patch" => _writes.ChangeAsync(WriteRequest.Create(http, info, user, resource)),
            _ => throw new ApiStatusException(ApiStatus.MethodNotAllowed()),
        };
    }

    /// <summary>Resources that have no objects of their own.</summary>
    private async Task HandleVirtualAsync(HttpContext http, RequestInfo info, UserInfo user)
    {
        if (info is { Group: "", Version: "v1", Resource: "bindings", Verb: "create" })
        {
            await _subresources[("pods", "binding")].HandleAsync(http, info, user, _resources[("", "v1", "pods")]);
            return;
        }

        if (await FindDefinedAsync(info, http.RequestAborted) is { } resource)
        {
            await HandleAsync(http, info, user, resource);
            return;
        }

        // Below the built-in groups a Status answers; all others are one unknown path.
        if (_definitions.Any(d => !d.IsCustom && d.Group == info.Group))
        {
            throw new ApiStatusException(ApiStatus.NotFoundPath());
        }

        await PageNotFound.WriteAsync(http);
    }

    private RegisteredResource Add(ResourceDefinition definition, ResourceStrategy strategy)
    {
        var converter = ConverterOf(definition);
        var cache = _reflector.Add(new CachedResource(definition, _options.StoreRoot)
        {
            HasShards = _options.HasShards,
            Transform = converter is null or CustomConverter { HasWebhook: true } ? null : converter.ToServed,
            Convert = converter is CustomConverter { HasWebhook: true } custom ? custom.ToServedAsync : null,
        });
        var resource = new RegisteredResource(cache, strategy, definition, converter);
        _resources[(definition.Group, definition.Version, definition.Plural)] = resource;
        return resource;
    }
}
