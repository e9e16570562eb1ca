namespace Trireme.Primitives.Tests;

public sealed class CpuGateTests
{
    [Fact]
    public async Task Other_work_waits_for_the_seats_only_and_all_callers_enter_in_order()
    {
        var oneThread = new TaskFactory(new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler);
        var gate = new CpuGate(seats: 2);
        List<int> entered = [];

        await await oneThread.StartNew(async () =>
        {
            var flood = Enumerable.Range(0, 100).Select(EnterAsync).ToList();
            await Task.Yield();
            Assert.Equal([0, 1], entered);
            await Task.WhenAll(flood);
        });

        Assert.Equal(Enumerable.Range(0, 100), entered);
        Assert.Equal(0, gate.Waiting);

        async Task EnterAsync(int caller)
        {
            await gate.EnterAsync();
            entered.Add(caller);
        }
    }
}
