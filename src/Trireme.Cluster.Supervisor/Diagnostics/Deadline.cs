namespace Trireme.Cluster.Diagnostics;

/// <summary>Turns a call that takes too long into an ordinary failure.</summary>
internal static class Deadline
{
    /// <exception cref="IOException">The timeout passed.</exception>
    public static async Task<T> RunAsync<T>(
        TimeSpan timeout,
        TimeProvider time,
        Func<CancellationToken, Task<T>> call,
        CancellationToken cancellationToken
    )
    {
        using var deadline = new CancellationTokenSource(timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellationToken);
        try
        {
            return await call(either.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new IOException(
                deadline.IsCancellationRequested
                    ? $"no answer within {timeout.TotalSeconds:0.#} s"
                    : "the connection timed out"
            );
        }
    }
}
