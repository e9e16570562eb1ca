using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Selectors;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Tests.Runtime;

public sealed class IndicesTests
{
    private static readonly string[] s_selectors = ["", "a=1", "a=2", "a=1,b=2", "a in (1,2)", "a!=1,b=1", "!a", "b"];

    [Fact]
    public async Task Indices_find_what_a_look_at_everything_finds_while_objects_come_change_and_go()
    {
        await using var harness = new ControllerHarness();
        var objects = harness.Informers.For<ConfigMap>().Indexer;
        var (selected, selecting, unlabelled) = (Indices.Selected(objects), Indices.Selecting(objects, SelectorOf), Indices.Subset(objects, "unlabelled", IsUnlabelled));
        await harness.StartAsync();
        var random = new Random(1);
        for (var round = 0; round < 20; round++)
        {
            for (var i = 0; i < 5; i++)
            {
                Change(harness, random);
            }

            await harness.UntilAsync(() => Versions(objects.List()).SequenceEqual(Versions(harness.Api.PeekAll<ConfigMap>())));
            var all = objects.List();
            Assert.Equal(all.Count, objects.Count);
            Assert.Equal(Versions(all.Where(IsUnlabelled)), Versions(unlabelled()));
            foreach (var one in all)
            {
                var neighbours = objects.List(one.Metadata.Namespace!);
                Assert.Equal(Versions(neighbours.Where(other => SelectorOf(one).Matches(other.Metadata.Labels))), Versions(selected(one.Metadata.Namespace!, SelectorOf(one))));
                Assert.Equal(Versions(neighbours.Where(other => SelectorOf(other).Matches(one.Metadata.Labels))), Versions(selecting(one)));
            }
        }
    }

    [Fact]
    public async Task Asking_who_selects_an_object_allocates_nothing_for_each_of_its_labels()
    {
        const int Labels = 10_000;
        await using var harness = new ControllerHarness();
        var selecting = Indices.Selecting(harness.Informers.For<ConfigMap>().Indexer, SelectorOf);
        harness.Api.Seed(new ConfigMap { Metadata = new ObjectMeta { Namespace = "default", Name = "o" }, Data = new() { ["selector"] = "l7=1" } });
        await harness.StartAsync();
        var pod = new Pod { Metadata = new ObjectMeta { Namespace = "default", Labels = Enumerable.Range(0, Labels).ToDictionary(i => $"l{i}", _ => "1") } };
        Assert.Single(selecting(pod));

        var before = GC.GetAllocatedBytesForCurrentThread();
        Assert.Single(selecting(pod));
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, Labels);
    }

    private static void Change(ControllerHarness harness, Random random)
    {
        var (@namespace, name) = (random.Next(2) == 0 ? "default" : "kube-system", $"o{random.Next(8)}");
        if (random.Next(4) == 0 && harness.Api.Peek<ConfigMap>(@namespace, name) is not null)
        {
            harness.Api.Remove<ConfigMap>(@namespace, name);
            return;
        }

        var labels = "ab".Where(_ => random.Next(3) > 0).ToDictionary(key => $"{key}", _ => $"{random.Next(1, 3)}");
        harness.Api.Seed(new ConfigMap
        {
            Metadata = new ObjectMeta { Namespace = @namespace, Name = name, Labels = labels },
            Data = random.Next(8) == 0 ? null : new() { ["selector"] = s_selectors[random.Next(s_selectors.Length)] },
        });
    }

    private static LabelRequirements SelectorOf(ConfigMap obj) =>
        obj.Data?.GetValueOrDefault("selector") is { } text && LabelRequirements.TryParse(text, out var selector, out _) ? selector : LabelRequirements.Nothing;

    private static bool IsUnlabelled(ConfigMap obj) => obj.Metadata.Labels is not { Count: > 0 };

    private static List<string?> Versions(IEnumerable<ConfigMap> objects) => [.. objects.Select(o => o.Metadata.ResourceVersion).Order(StringComparer.Ordinal)];
}
