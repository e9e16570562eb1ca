using CsCheck;

namespace Trireme.Primitives.Tests;

public class RecentlyUsedTests
{
    private const int Capacity = 8;

    [Fact]
    public void The_last_that_were_used_are_there_with_their_newest_values() => Gen.Select(Gen.Bool, Gen.Int[0, 12]).Array[0, 200].Sample(steps =>
    {
        var (table, used, values) = (new RecentlyUsed<int, int>(Capacity), new List<int>(), new Dictionary<int, int>());
        foreach (var (number, (sets, key)) in steps.Index())
        {
            if (sets)
            {
                table.Set(key, values[key] = number);
            }
            else if (table.TryGet(key, out var value))
            {
                Assert.Equal(values[key], value);
            }
            else
            {
                Assert.DoesNotContain(key, used.TakeLast(Capacity / 2));
                continue;
            }

            used.Remove(key);
            used.Add(key);
        }
    });

    [Fact]
    public void What_nobody_asks_for_falls_out()
    {
        var table = new RecentlyUsed<string, int>(Capacity, StringComparer.Ordinal);
        table.Set("asked", 1);
        table.Set("other", 2);
        for (var i = 0; i < Capacity; i++)
        {
            table.Set($"{i}", i);
            Assert.True(table.TryGetBy("asked".AsSpan(), out _));
        }

        Assert.False(table.TryGet("other", out _));
    }
}
