using System.Diagnostics;
using System.Text.Json;
using Deque.AxeCore.Playwright;
using Microsoft.Playwright;
using Trireme.Cluster.Engines;
using Trireme.EndToEnd.Pages;
using Trireme.TestKit;
using static Microsoft.Playwright.Assertions;

namespace Trireme.EndToEnd;

/// <summary>check, advise, chaos and the page, as a user meets them. The page is worked by the keyboard alone.</summary>
[Collection<Alone>]
public class AuditTests
{
    private const string Name = "e2e-audit";

    [Fact]
    public async Task A_lab_is_checked_mended_measured_and_broken_from_its_page()
    {
        await using var lab = await OwnLab.UpAsync(Name);
        await CheckAsync(lab);
        await MeasureAsync(lab);

        SetDefaultExpectTimeout(120_000);
        using var playwright = await Playwright.CreateAsync();
        await using var browser = await playwright.Chromium.LaunchAsync(new() { ExecutablePath = EngineChoice.FindOnPath("chromium"), Args = ["--no-proxy-server"] });
        var page = await browser.NewPageAsync(new() { IgnoreHTTPSErrors = true });
        var errors = new List<string>();
        page.PageError += (_, error) => errors.Add(error);
        await SignInAtAServerAsync(lab, page);
        await BreakByThePageAsync(page);
        Assert.Empty(errors);
    }

    private static async Task CheckAsync(OwnLab lab)
    {
        // A kubeconfig is enough to see what is true of every lab.
        await FindsAsync(["--ignore", "dns-upstream,clock-source,store-strain"], "store-placement", "snapshots-same-disk");
        await lab.KubectlAsync("create", "deployment", "shop", "--image=localhost/trireme:dev", "--", "/usr/local/bin/trireme", "demo");
        await lab.KubectlAsync("expose", "deployment", "shop", "--port=8080");
        var found = await FindsAsync(["-n", "default"], "single-replica");
        await Shell.RunAsync("sh", ["-c", found[0].GetProperty("mend").GetProperty("command").GetString()!]);
        await lab.KubectlAsync("rollout", "status", "deployment/shop", "--timeout=120s");
        await FindsAsync(["-n", "default"]);

        async Task<JsonElement> FindsAsync(string[] flags, params string[] rules)
        {
            JsonElement findings = default;
            await LabFixture.EventuallyAsync($"check finds {string.Join(", ", rules)}", TimeSpan.FromMinutes(2), async () =>
            {
                var said = await Shell.TryAsync(Repository.Program, ["check", "--kubeconfig", lab.Kubeconfig, "--level", "warning", "-o", "json", .. flags]);
                if (said.Output.Length == 0)
                {
                    return (false, said.ToString());
                }

                findings = JsonElement.Parse(said.Output).GetProperty("findings");
                return (said.ExitCode == (rules.Length > 0 ? 5 : 0) && findings.EnumerateArray().Select(f => f.GetProperty("rule").GetString()).Distinct().SequenceEqual(rules), said.ToString());
            });
            return findings;
        }
    }

    private static async Task MeasureAsync(OwnLab lab)
    {
        using var folder = new TempDirectory();
        await lab.AwaitAsync(voters: 3, servers: 3);
        await lab.RefusedAsync("--i-know-what-i-break server-1", "server-1", "chaos", "run");
        var before = await File.ReadAllTextAsync(lab.PathOn("server-1", "logs/supervisor.log"));
        var report = await lab.TypeAsync("server-1", PageCommand.Of("docs/guides/chaos.md", "trireme chaos run").And($"--i-know-what-i-break server-1 --report {folder["report"]} -o json"));
        Assert.Contains("scheduler", (await File.ReadAllTextAsync(lab.PathOn("server-1", "logs/supervisor.log")))[before.Length..]);
        Assert.Equal(4, JsonElement.Parse(report).GetProperty("faults").GetArrayLength());

        await File.WriteAllTextAsync(folder["chaos.json"], report);

        // That run only killed processes. Relabelled as a server loss, the same report gives a failover time.
        Assert.Matches("failover-seconds[^\n]*default", await LabFixture.TriremeAsync("advise", "--measured", folder["chaos.json"]));
        await File.WriteAllTextAsync(folder["chaos.json"], report.Replace("etcd-killed", "power-cut", StringComparison.Ordinal));
        Assert.Matches("(?s)failover-seconds[^\n]*measured.*One server with snapshots is enough", await LabFixture.TriremeAsync("advise", "--measured", folder["chaos.json"]));
        await WhileRunningAsync(["status", "--watch"], "The cluster survives the loss of any one node", _ => Task.CompletedTask);
    }

    private static async Task SignInAtAServerAsync(OwnLab lab, IPage page)
    {
        await page.GotoAsync($"https://{lab.AddressOf("server-2")}:6443/ui");
        await SignInAsync();
        await Expect(page.GetByRole(AriaRole.Alert)).ToContainTextAsync("Access denied");
        await AssertAccessibleAsync(page);

        await lab.KubectlAsync("create", "clusterrolebinding", "ui", "--clusterrole=trireme:ui-viewer", "--serviceaccount=default:default");
        await lab.KubectlAsync("get", "clusterrolebinding", "ui", "--server", $"https://{lab.AddressOf("server-2")}:6443"); // the page's server has seen it then
        await SignInAsync();
        await Expect(page.Locator("#verdict")).ToContainTextAsync("3 of 3 etcd members healthy");
        await Expect(page.GetByText("Power off")).ToHaveCountAsync(0);

        await Shell.RunAsync("kubectl", ["--kubeconfig", lab.Kubeconfig, "create", "-f", "-"], input: """
            {"apiVersion":"v1","kind":"Event","metadata":{"name":"e"},"involvedObject":{"namespace":"default"},"message":"<b>only text</b>"}
            """);
        await Expect(page.Locator("#event-list")).ToContainTextAsync("<b>only text</b>");

        async Task SignInAsync()
        {
            await Expect(page.GetByLabel("Token")).ToBeFocusedAsync();
            await page.Keyboard.InsertTextAsync((await lab.KubectlAsync("create", "token", "default")).Trim());
            await page.Keyboard.PressAsync("Enter");
        }
    }

    private static Task BreakByThePageAsync(IPage page) => WhileRunningAsync(["ui"], "Open ", async line =>
    {
        var address = new Uri(line["Open ".Length..]);
        using var stranger = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        Assert.Equal(401, (int)(await stranger.PostAsync(new Uri(address, "fault?machine=server-1&offer=Hang"), null)).StatusCode);

        await page.GotoAsync(address.ToString());
        await Expect(page.Locator("#verdict")).ToContainTextAsync("The cluster survives the loss of any one node");
        await FilterAsync(page);
        var snapshots = page.Locator(".rule[data-key=snapshots-same-disk]");
        await PressAsync(page, snapshots.Locator("summary").First);
        await PressAsync(page, snapshots.Locator(".finding > summary"));
        await AssertAccessibleAsync(page);
        await PressAsync(page, page.GetByText("Dark"));
        var buttons = page.GetByRole(AriaRole.Group, new() { Name = "Faults of server-3" });
        await PressAsync(page, buttons.GetByText("Power off"));
        await Expect(page.Locator("#verdict")).ToContainTextAsync("Single points of failure: server-1, server-2");
        await Expect(page.Locator("#verdict")).Not.ToContainTextAsync("The cluster survives the loss of any one node");
        await AssertAccessibleAsync(page);

        // The page has changed around them.
        await Expect(snapshots.Locator("dd", new() { HasText = "snapshotTarget" })).ToBeVisibleAsync();
        await Expect(buttons.GetByText("Power on")).ToBeFocusedAsync();
        await page.Keyboard.PressAsync("Enter");
        await Expect(page.Locator("#verdict")).ToContainTextAsync("3 of 3 etcd members healthy");
    });

    private static async Task FilterAsync(IPage page)
    {
        var workloads = page.Locator("#workload-list summary");
        var snapshots = page.Locator(".rule[data-key=snapshots-same-disk]");
        await page.Locator("#namespace").PressAsync("d");
        await Expect(workloads).ToHaveCountAsync(1);
        await Expect(workloads).ToContainTextAsync("shop default");
        await Expect(snapshots).ToHaveCountAsync(0);
        await page.Locator("#namespace").PressAsync("Home");
        await Expect(snapshots).ToHaveCountAsync(1);

        await page.Locator("#severity").PressAsync("End");
        await Expect(snapshots).ToHaveCountAsync(0);
        await Expect(page.Locator("#finding-list")).ToContainTextAsync("hidden by filters");
        await page.Locator("#severity").PressAsync("Home");
    }

    private static async Task PressAsync(IPage page, ILocator target)
    {
        for (var tabs = 0; !await target.EvaluateAsync<bool>("e => e === document.activeElement"); tabs++)
        {
            Assert.True(tabs < 100, $"{target} is not reached by the Tab key");
            await page.Keyboard.PressAsync("Tab");
        }

        await page.Keyboard.PressAsync("Enter");
    }

    private static async Task AssertAccessibleAsync(IPage page) => Assert.Equal("", string.Join('\n', (await page.RunAxe()).Violations.Select(v => $"{v.Id}: {v.Nodes[0].Html}")));

    private static async Task WhileRunningAsync(string[] command, string awaited, Func<string, Task> then)
    {
        using var process = Process.Start(new ProcessStartInfo(Repository.Executable, [.. command, "--name", Name]) { RedirectStandardOutput = true })!;
        using var deadline = Eventually.Deadline();
        try
        {
            var line = "";
            while (!line.Contains(awaited, StringComparison.Ordinal))
            {
                line = await process.StandardOutput.ReadLineAsync(deadline.Token) ?? throw new IOException($"{command[0]} has ended");
            }

            await then(line);
        }
        finally
        {
            process.Kill();
        }
    }
}
