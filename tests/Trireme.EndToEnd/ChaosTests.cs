using System.Text.Json;
using System.Text.Json.Nodes;
using Trireme.EndToEnd.Pages;
using Trireme.TestKit;

namespace Trireme.EndToEnd;

/// <summary><c>trireme chaos</c> as a user runs it, with a fault of each mechanism.</summary>
[Collection<Alone>]
public class ChaosTests(ChaosLab fixture) : IClassFixture<ChaosLab>
{
    private const string Name = ChaosLab.Name;

    private const string Plan = """
        faults:
        - controller-manager-halted-before-create
        - etcd-killed-after-voting
        - fault: packet-delay
          aim: store-follower
          hold: 3s
          meanwhile: [scheduler-killed]
        - {fault: clock-jumped-back, hold: 3s}
        - {fault: unsynced-writes-lost, spread: all, hold: 1s}
        """;

    [Fact]
    public async Task Every_invariant_holds_through_faults_and_a_history_with_a_lost_write_is_refused()
    {
        using var folder = new TempDirectory();
        var kept = Path.Combine(Repository.Root, "artifacts", "labs", Name, "report");
        await Shell.RunAsync("rm", ["-rf", kept]);
        var lab = fixture.Lab;
        Assert.Contains("power-cut", await PageCommand.Of("docs/guides/chaos.md", "trireme chaos faults").TypeAsync(folder.Path, lab.Kubeconfig));
        Assert.Contains("No fault was injected", await PageCommand.Of("docs/guides/chaos.md", "trireme chaos plan").TypeAsync(folder.Path, lab.Kubeconfig));
        Assert.Matches("(?s)etcd-killed.*disk-full", await PageCommand.Of("docs/guides/chaos.md", "trireme chaos run '").With(" run ", " plan ").And("-o json").TypeAsync(folder.Path, lab.Kubeconfig));
        await File.WriteAllTextAsync(folder["plan.yaml"], Plan, TestContext.Current.CancellationToken);

        var said = await Shell.TryAsync(Repository.Program, ["chaos", "run", folder["plan.yaml"], "--name", Name, "--report", kept, "-o", "json"], timeout: TimeSpan.FromMinutes(10));

        var report = JsonElement.Parse(said.Succeeded("chaos run"));
        Assert.Equal(6, report.GetProperty("faults").EnumerateArray().Count(f => f.GetProperty("missed").ValueKind == JsonValueKind.Null));
        Assert.Equal(16, report.GetProperty("invariants").GetArrayLength());
        Assert.All(report.GetProperty("invariants").EnumerateArray(), i => Assert.True(i.GetProperty("verdict").GetString() == "held", i.ToString()));
        Assert.Contains("All 16 invariants held through 6 faults", await File.ReadAllTextAsync(Path.Combine(kept, "report.html"), TestContext.Current.CancellationToken));

        var history = Path.Combine(kept, "history.jsonl");
        await LabFixture.TriremeAsync("chaos", "verify", history);
        await File.WriteAllLinesAsync(folder["forged.jsonl"], File.ReadLines(history).Select(WithoutItemsInTheEnd), TestContext.Current.CancellationToken);
        var refused = await Shell.TryAsync(Repository.Program, ["chaos", "verify", folder["forged.jsonl"]]);
        Assert.True(refused.ExitCode == 1 && refused.Output.Contains("is missing from the final state", StringComparison.Ordinal), refused.ToString());
    }

    [Fact]
    [Trait("Category", "Soak")]
    public async Task The_cluster_handles_everyday_situations_with_no_operator_action()
    {
        string[] situations =
        [
            "api-service-deleted", "restricted-ingress", "firewall-flushed", "leader-corrupted", "hog-memory",
            "node-deleted", "address-lost-everywhere", "webhook-fail-power-cut",
        ];
        var kept = Path.Combine(Repository.Root, "artifacts", "labs", Name, "situations");
        await Shell.RunAsync("rm", ["-rf", kept]);

        string[] run = ["chaos", "run", string.Join(',', situations), "--name", Name, "--report", kept];
        await Shell.RunAsync(Repository.Program, run, timeout: TimeSpan.FromMinutes(15));

        var json = await File.ReadAllTextAsync(Path.Combine(kept, "report.json"), TestContext.Current.CancellationToken);
        var report = JsonNode.Parse(json)!;
        Assert.Equal(situations, report["faults"]!.AsArray().Where(f => f!["missed"] is null).Select(f => (string)f!["fault"]!));
        var held = report["invariants"]!.AsArray().Where(i => (string?)i!["verdict"] == "held").Select(i => (string)i!["name"]!);
        string[] required = ["responds-correctly", "recovers-in-time", "nothing-lost"];
        Assert.Empty(required.Except(held));
    }

    private static string WithoutItemsInTheEnd(string line)
    {
        var entry = JsonNode.Parse(line)!;
        if (entry["final"] is not null && entry["items"] is JsonArray items)
        {
            items.Clear();
        }

        return entry.ToJsonString();
    }
}
