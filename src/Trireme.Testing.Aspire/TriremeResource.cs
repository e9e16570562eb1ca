using Aspire.Hosting.ApplicationModel;

namespace Trireme.Testing.Aspire;

/// <summary>A <see cref="TestCluster"/> in the process of an app host. <see cref="TriremeExtensions.AddTrireme"/> makes one.</summary>
public sealed class TriremeResource : Resource, IResourceWithWaitSupport
{
    internal TriremeResource(string name)
        : base(name)
    {
    }

    internal TaskCompletionSource<TestCluster> Started { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The cluster, as soon as it is ready: for its client, its faults and its clock. It is the app host's to dispose.</summary>
    /// <param name="cancellationToken">Ends the waiting.</param>
    /// <exception cref="TestClusterException">It has not started, for example because a manifest is refused.</exception>
    /// <exception cref="OperationCanceledException">The app host has stopped before.</exception>
    public Task<TestCluster> GetClusterAsync(CancellationToken cancellationToken = default) => Started.Task.WaitAsync(cancellationToken);
}
