namespace Trireme.Kubelet.Shutdown;

/// <summary>An order to stop all pods of this node, because the whole cluster is being turned off.</summary>
/// <param name="Id">Identifies it.</param>
/// <param name="Time">How long pods and volumes have together.</param>
/// <param name="Annotation">The annotation of the Node that gets the report.</param>
public sealed record PodStopOrder(string Id, TimeSpan Time, string Annotation)
{
    /// <summary>Whether all nodes have stopped the pods that go first.</summary>
    public bool HaveClientsStopped { get; init; }
}
