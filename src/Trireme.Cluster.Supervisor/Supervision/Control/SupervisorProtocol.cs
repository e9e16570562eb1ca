using System.Text.Json.Serialization;
using Trireme.Cluster.Supervision.Processes;

namespace Trireme.Cluster.Supervision.Control;

/// <summary>A request on the supervisor's control socket: one line of JSON, answered by one line.</summary>
/// <param name="Verb">
/// <c>list</c>, <c>start</c>, <c>stop</c> (end it and leave it so), <c>restart</c>, <c>kill</c> (SIGKILL; it is started again),
/// <c>pause</c> and <c>cont</c> (SIGSTOP and SIGCONT), <c>reload</c> (read config.yaml again), <c>shutdown</c>
/// (stop everything and end), <c>leave</c> (end and leave everything running).
/// </param>
/// <param name="Component">Name of the component; null addresses all.</param>
public sealed record SupervisorRequest(string Verb, string? Component = null);

/// <summary>The answer to a <see cref="SupervisorRequest"/>.</summary>
public sealed record SupervisorResponse
{
    /// <summary>Null when it worked.</summary>
    public string? Error { get; init; }

    /// <summary>Every component as it is now.</summary>
    public IReadOnlyList<ComponentStatus> Components { get; init; } = [];

    /// <summary>Parts of the supervisor that failed within the last minute and were started again, each with the reason.</summary>
    public IReadOnlyList<string> Faults { get; init; } = [];

    /// <summary>API servers that the machine's balancer uses, <c>HOST:PORT</c> to whether it is healthy.</summary>
    public IReadOnlyDictionary<string, bool> Backends { get; init; } = new Dictionary<string, bool>();

    /// <summary>Process id of the supervisor.</summary>
    public int Pid { get; init; }

    /// <summary>The role in which it runs the machine; null from one that is too old to take another.</summary>
    public string? Role { get; init; }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(SupervisorRequest))]
[JsonSerializable(typeof(SupervisorResponse))]
internal sealed partial class SupervisorJson : JsonSerializerContext;
