using System.Reflection;

namespace Trireme.EndToEnd;

/// <summary>A test that is in no shard would never run.</summary>
[Collection<WithoutMachines>]
public class ShardTests
{
    [Fact]
    public void Each_test_is_in_exactly_one_shard_and_each_entry_names_a_test()
    {
        var entries = File.ReadLines(Path.Combine(Repository.Root, "tests", "shards.txt"))
            .Select(line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
            .Where(words => words is ["tests", ..])
            .SelectMany(words => words[1..])
            .ToList();
        var tests = typeof(ShardTests)
            .Assembly.GetTypes()
            .SelectMany(type => type.GetMethods())
            .Where(method => method.IsDefined(typeof(FactAttribute)))
            .Where(method => !method.GetCustomAttributes<TraitAttribute>().Any(trait => trait.Value == "Soak"))
            .Select(method => $"{method.ReflectedType!.FullName}.{method.Name}")
            .ToList();

        Assert.NotEmpty(tests);
        Assert.All(tests, test => Assert.Single(entries, entry => Selects(entry, test)));
        Assert.All(entries, entry => Assert.Contains(tests, test => Selects(entry, test)));
    }

    private static bool Selects(string entry, string test) =>
        test.StartsWith($"Trireme.EndToEnd.{entry}", StringComparison.Ordinal);
}
