namespace Trireme.Testing;

/// <summary>A cluster for all tests of a class or an assembly, for any test framework: it starts when it is made.</summary>
/// <remarks>For xUnit name it in <c>IClassFixture</c>; for NUnit and MSTest keep one in a field. Derive from it to give options.</remarks>
public class ClusterFixture : IAsyncDisposable, IDisposable
{
    /// <summary>Starts one with the default options.</summary>
    public ClusterFixture()
        : this(new TestClusterOptions())
    {
    }

    // Constructors cannot wait otherwise, and the cluster does its work on the thread pool, whatever the caller's context is.
#pragma warning disable VSTHRD002
    /// <summary>Starts one.</summary>
    /// <param name="options">What it is made of.</param>
    protected ClusterFixture(TestClusterOptions options) => Cluster = TestCluster.StartAsync(options).GetAwaiter().GetResult();

    /// <summary>The cluster. Tests that change it can each take a <see cref="TestCluster.ForkAsync">fork</see>.</summary>
    public TestCluster Cluster { get; }

    /// <summary>Stops the cluster.</summary>
    public void Dispose()
    {
        Cluster.DisposeAsync().AsTask().GetAwaiter().GetResult();
        GC.SuppressFinalize(this);
    }
#pragma warning restore VSTHRD002

    /// <summary>Stops the cluster.</summary>
    public ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        return Cluster.DisposeAsync();
    }
}
