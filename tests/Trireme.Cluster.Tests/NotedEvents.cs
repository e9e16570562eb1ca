using Trireme.Api.Models;
using Trireme.Client.Events;

namespace Trireme.Cluster.Tests;

/// <summary>Keeps events as <c>REASON: MESSAGE</c>.</summary>
internal sealed class NotedEvents : List<string>, IEventRecorder
{
    public void Event(IKubernetesObject regarding, string type, string reason, string message, string? fieldPath = null) => Add($"{reason}: {message}");
}
