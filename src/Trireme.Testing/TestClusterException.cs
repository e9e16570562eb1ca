namespace Trireme.Testing;

/// <summary>A <see cref="TestCluster"/> has refused something, or has not got there in time. The message has the API's own words.</summary>
/// <param name="message">What, and why.</param>
/// <param name="inner">The cause, if it was an exception.</param>
public sealed class TestClusterException(string message, Exception? inner = null) : Exception(message, inner);
