using System.Threading.Channels;

namespace Trireme.Primitives.Tests;

// The work queues rely on this, and some releases of the runtime lose the item.
public sealed class ChannelCancellationTests
{
    [Fact]
    public async Task A_read_that_is_cancelled_as_it_begins_loses_no_item()
    {
        using var finished = new CancellationTokenSource();
        CancellationTokenSource? handedOver = null;
        var canceller = new Thread(() =>
        {
            while (!finished.IsCancellationRequested)
            {
                Interlocked.Exchange(ref handedOver, null)?.Cancel();
            }
        });
        canceller.Start();

        var rounds = new List<(Task Read, ChannelReader<int> Reader)>();
        for (var round = 0; round < 20_000; round++)
        {
            // The pause varies, so that some cancellations fall within the call.
            var (channel, stop) = (Channel.CreateUnbounded<int>(), new CancellationTokenSource());
            Volatile.Write(ref handedOver, stop);
            Thread.SpinWait(round % 16);
            rounds.Add((channel.Reader.ReadAsync(stop.Token).AsTask(), channel.Reader));
            channel.Writer.TryWrite(round);
        }

        await finished.CancelAsync();
        canceller.Join();
        await Task.WhenAny(Task.WhenAll(rounds.Select(round => round.Read)));
        Assert.Equal(0, rounds.Count(round => !round.Read.IsCompletedSuccessfully && round.Reader.Count == 0));
    }
}
