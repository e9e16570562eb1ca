using Trireme.Api.Documents;
using Trireme.Audit.Findings;

namespace Trireme.Audit.Tests;

/// <summary>All rules together, on clusters that are told as stories.</summary>
public sealed class ClusterTests
{
    public static TheoryData<string> Stories(string file) => [.. ExampleCluster.Load($"Clusters/{file}.yaml").Select(story => story.Key)];

    [Theory]
    [MemberData(nameof(Stories), "wrong")]
    public async Task What_is_wrong_is_said_once_and_with_its_reason(string name)
    {
        var story = ExampleCluster.Load("Clusters/wrong.yaml").GetObject(name)!;
        var alarms = await AlarmsAsync(story);

        Assert.Equal(story.GetArray("Finds")!.Strings, alarms.Select(f => $"{f.Level.ToString().ToLowerInvariant()} {f.Rule}"));
        Assert.Contains(story.GetString("Says")!, string.Join('\n', alarms.Select(f => f.Evidence)), StringComparison.Ordinal);
    }

    [Theory]
    [MemberData(nameof(Stories), "healthy")]
    public async Task An_ordinary_day_raises_no_alarm(string name) =>
        Assert.Empty((await AlarmsAsync(ExampleCluster.Load("Clusters/healthy.yaml").GetObject(name)!)).Select(f => $"{f.Id}: {f.Evidence}"));

    private static async Task<List<Finding>> AlarmsAsync(ApiObject story)
    {
        await using var cluster = new ExampleCluster(story.ToString());
        return [.. (await cluster.CheckAsync()).Findings.Where(f => f.Level >= Level.Warning)];
    }
}
