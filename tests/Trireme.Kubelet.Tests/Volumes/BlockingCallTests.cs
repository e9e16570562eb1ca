using Trireme.Primitives;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Volumes;

public sealed class BlockingCallTests
{
    [Fact]
    public async Task Threads_are_reused()
    {
        HashSet<Thread> seen = [];

        await Eventually.HoldsAsync(
            async () => !seen.Add(await BlockingCall.RunAsync(() => Thread.CurrentThread)),
            "a thread serves a second call"
        );
    }

    [Fact]
    public async Task Blocked_calls_delay_no_other()
    {
        using var deadline = Eventually.Deadline();
        using var everyone = new Barrier(8);
        await Assert.ThrowsAsync<IOException>(() => BlockingCall.RunAsync<int>(() => throw new IOException()));

        await Task.WhenAll(
            Enumerable.Range(0, 8).Select(_ => BlockingCall.RunAsync(() => everyone.SignalAndWait(deadline.Token)))
        );
    }
}
