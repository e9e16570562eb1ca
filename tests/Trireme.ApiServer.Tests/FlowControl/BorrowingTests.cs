using Trireme.ApiServer.FlowControl;

namespace Trireme.ApiServer.Tests.FlowControl;

public sealed class BorrowingTests
{
    [Theory]
    [InlineData(10, null, 0, 15)]
    [InlineData(10, 20, 0, 12)]
    [InlineData(10, 0, 0, 10)]
    [InlineData(10, null, 7, 13)]
    [InlineData(0, null, 0, 0)]
    public async Task A_level_borrows_idle_seats_without_delaying_the_lender(
        int seats,
        int? limit,
        int busy,
        int expected
    )
    {
        var (pool, lender, borrower) = (new SeatPool(), new PriorityLevel("lender"), new PriorityLevel("borrower"));
        lender.Configure(false, 10, 0);
        lender.Share(pool, 50, null);
        borrower.Configure(false, seats, 0);
        borrower.Share(pool, 0, limit);
        pool.SetLevels([lender, borrower]);

        await RequestAsync(lender, busy);
        await RequestAsync(borrower, 30);
        await RequestAsync(lender, 30);

        Assert.Equal((expected, 10), (borrower.Running, lender.Running));
    }

    private static async Task RequestAsync(PriorityLevel level, int count)
    {
        for (var i = 0; i < count; i++)
        {
            await level.AcquireAsync(
                new("schema", null),
                TimeSpan.Zero,
                TimeProvider.System,
                TestContext.Current.CancellationToken
            );
        }
    }
}
