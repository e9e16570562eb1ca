using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;

namespace Trireme.Controllers.Runtime;

/// <summary>What all controllers of one manager share.</summary>
internal sealed class ControllerContext
{
    private readonly ConcurrentDictionary<Type, object> _shared = new();

    public required ControllerManagerOptions Options { get; init; }

    public required IApiClient Client { get; init; }

    /// <summary>Every kind is watched once, however many controllers read it.</summary>
    public required InformerFactory Informers { get; init; }

    /// <summary>Where a controller records events; by its upstream component name.</summary>
    public required Func<string, IEventRecorder> EventRecorder { get; init; }

    public required ILoggerFactory LoggerFactory { get; init; }

    public required TimeProvider TimeProvider { get; init; }

    /// <summary>Seed of what is chosen by chance; each user makes its own from it.</summary>
    public required Func<Random> NewRandom { get; init; }

    public required ControllerMetrics Metrics { get; init; }

    /// <summary>The election Lease as it was before this term; null without an election or a predecessor.</summary>
    public Func<LeaseSpec?> PreviousLease { get; init; } = static () => null;

    /// <summary>What several controllers of this manager know together: one of each type, made when it is first asked for.</summary>
    public T Shared<T>()
        where T : class, new() => (T)_shared.GetOrAdd(typeof(T), static _ => new T());
}
