using System.Text;
using CsCheck;
using Trireme.ApiServer.Cacher;
using Trireme.Storage;

namespace Trireme.ApiServer.Tests.Cacher;

public sealed class ObjectSnapshotTests
{
    private static readonly ObjectIndexer s_indexer = new([]);

    private static CacheEntry Entry(string key, long revision) =>
        s_indexer.Read(key, null, key, CacheHarness.Pod(key), new Revision(revision));

    [Fact]
    public void Behaves_as_a_sorted_dictionary()
    {
        var step = Gen.Select(Gen.Int[0, 900], Gen.Bool);
        Gen.Select(step.Array[0, 2500], Gen.Int[0, 9], Gen.Int[0, 900]).Sample((steps, ns, start) =>
        {
            var model = new SortedDictionary<string, CacheEntry>(StringComparer.Ordinal);
            var objects = ObjectSnapshot.Empty.Edit();
            List<(ObjectSnapshot Snapshot, CacheEntry[] Held)> earlier = [];
            foreach (var (number, set) in steps)
            {
                var key = $"/r/{number % 10}/{number:D4}";
                if (set || number % 3 == 0)
                {
                    objects.Set(model[key] = Entry(key, number + 1));
                }
                else
                {
                    model.Remove(key);
                    objects.Remove(key);
                }

                if (number % 50 == 0)
                {
                    earlier.Add((objects.ToSnapshot(), [.. model.Values]));
                    objects = set ? objects : objects.ToSnapshot().Edit();
                }
            }

            var snapshot = objects.ToSnapshot();
            var prefix = $"/r/{ns}/";
            var from = $"/r/{ns}/{start:D4}";
            var wanted = model.Where(e => e.Key.StartsWith(prefix, StringComparison.Ordinal) && string.CompareOrdinal(e.Key, from) >= 0)
                .Select(e => e.Value).ToList();
            var range = snapshot.Range(prefix, from);
            var found = new List<CacheEntry>();
            foreach (var entry in range)
            {
                found.Add(entry);
            }

            return snapshot.Count == model.Count
                && found.SequenceEqual(wanted)
                && range.Measure() == (wanted.Count, wanted.Sum(e => (long)e.Utf8.Length))
                && model.All(e => snapshot.Find(e.Key) == e.Value && objects.Find(e.Key) == e.Value)
                && earlier.All(e => e.Snapshot.Count == e.Held.Length && e.Held.All(held => e.Snapshot.Find(held.Key) == held));
        }, iter: 60);
    }

    [Fact]
    public void A_sieve_lets_all_of_one_value_through_and_hardly_any_other_also_after_a_change()
    {
        var indexer = new ObjectIndexer(["status.phase", "spec.nodeName"]);
        var snapshot = ObjectSnapshot.Create([.. Enumerable.Range(0, 2000).Select(n => On(n, n % 100))]);
        Assert.Equal([.. Enumerable.Range(0, 10).Select(n => 1000 + (n * 100))], OfNode(0, from: 1000));
        Assert.Equal([.. Enumerable.Range(0, 10).Select(n => 1099 + (n * 100))], OfNode(99, from: 1001));

        var successor = snapshot.Edit();
        successor.Set(On(1851, 0));
        successor.Remove("/r/1800");
        snapshot = successor.ToSnapshot();

        Assert.Equal([1700, 1851, 1900], OfNode(0, from: 1700));

        CacheEntry On(int pod, int node) => indexer.Read($"/r/{pod:D4}", null, "", Encoding.UTF8.GetBytes($$$"""{"metadata":{},"spec":{"nodeName":"n{{{node}}}"}}"""), new Revision(pod));

        List<long> OfNode(int node, int from)
        {
            List<CacheEntry> passed = [];
            foreach (var entry in snapshot.Range("/r/", $"/r/{from:D4}") with { Sieve = (1, ObjectSnapshot.Chunk.Fingerprint($"n{node}")) })
            {
                passed.Add(entry);
            }

            Assert.InRange(passed.Count, 1, 100);
            return [.. passed.Where(e => e.Fields[1] == $"n{node}").Select(e => e.Revision.Value)];
        }
    }

    [Fact]
    public void A_snapshot_does_not_change_when_a_successor_is_made()
    {
        var before = ObjectSnapshot.Create([Entry("/r/a", 1), Entry("/r/c", 2)]);
        var successor = before.Edit();
        successor.Set(Entry("/r/b", 3));
        successor.Remove("/r/a");

        Assert.Equal(2, before.Count);
        Assert.NotNull(before.Find("/r/a"));
        Assert.Null(before.Find("/r/b"));
    }
}
