using System.Text.Json;
using Trireme.EndToEnd.Pages;
using Trireme.TestKit;

namespace Trireme.EndToEnd;

[Collection<Alone>]
public class SimulatedLabTests
{
    [Fact]
    public async Task Without_root_more_nodes_than_one_range_holds_come_up_carry_a_load_and_come_back()
    {
        using var home = new TempDirectory();
        await Shell.RunAsync("cp", ["-rT", Path.GetDirectoryName(Repository.Executable)!, home["program"]]);
        await File.WriteAllTextAsync(home["scenario.yaml"], "steps: [{deploy: {podsPerNode: 1}}, {churn: {for: 1s}}, rollout]", TestContext.Current.CancellationToken);
        await Shell.RunAsync("chown", ["-R", "nobody", home.Path]);
        try
        {
            (await TryAsync(PageCommand.Of("docs/guides/scale.md", "trireme up").With("10000", "300").Arguments)).Succeeded("up");

            // Whether times were kept is the machine's matter.
            var run = await TryAsync([.. PageCommand.Of("docs/guides/scale.md", "trireme load run").Arguments, home["scenario.yaml"], "-o", "json"]);
            Assert.True(run.Output.StartsWith('{'), run.ToString());
            var report = JsonElement.Parse(run.Output);
            Assert.Equal((300, null), (report.GetProperty("nodes").GetInt32(), report.GetProperty("brokenOff").GetString()));
            var deploy = report.GetProperty("steps")[0];
            Assert.Equal(300, deploy.GetProperty("pods").GetInt32());
            Assert.True(deploy.GetProperty("memoryBytes").GetInt64() > 0);

            foreach (var nodes in (int[])[100, 1000, 10000])
            {
                await File.WriteAllTextAsync(home[$"{nodes}.json"], run.Output.Replace("\"nodes\": 300", $"\"nodes\": {nodes}", StringComparison.Ordinal), TestContext.Current.CancellationToken);
            }

            (await TryAsync(PageCommand.Of("docs/guides/scale.md", "trireme load draw").Arguments)).Succeeded("draw");
            Assert.Contains("<polyline", await File.ReadAllTextAsync(home["curves.svg"], TestContext.Current.CancellationToken));

            Assert.Contains("already exists with", (await TryAsync("up", "--simulate-nodes", "301")).Errors);
            await Shell.RunAsync("sh", ["-c", "kill -KILL $(cat \"$0\"/server.pid \"$0\"/nodes.pid)", home["labs/crowd"]]);
            await Eventually.HoldsAsync(async () => !(await TryAsync("lab", "ls", "-o", "json")).Succeeded("ls").Contains("\"on\"", StringComparison.Ordinal), "both programs have ended");
            Assert.Contains("all 300 are Ready", (await TryAsync("up")).Succeeded("up again"));
        }
        finally
        {
            (await TryAsync(PageCommand.Of("docs/guides/scale.md", "trireme down").Arguments)).Succeeded("down");
        }

        Task<ShellResult> TryAsync(params string[] arguments) => Shell.TryAsync(
            "setpriv", ["--reuid=nobody", "--regid=nogroup", "--clear-groups", "env", "-C", home.Path, home["program/trireme"], .. arguments,
                .. arguments is [_, "draw", ..] ? [] : (string[])["--name", "crowd"]],
            new Dictionary<string, string> { ["TRIREME_LABS"] = home["labs"], ["HOME"] = home.Path }, timeout: TimeSpan.FromMinutes(5));
    }
}
