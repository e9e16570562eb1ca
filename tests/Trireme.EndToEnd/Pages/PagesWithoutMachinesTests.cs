using System.Diagnostics;
using System.Text.Json;
using Trireme.TestKit;

namespace Trireme.EndToEnd.Pages;

/// <summary>The commands of the pages for which a control plane is enough, or nothing.</summary>
[Collection<WithoutMachines>]
public sealed class PagesWithoutMachinesTests : IDisposable
{
    private const string Name = "e2e-pages";

    private readonly TempDirectory _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Advise_asks_six_questions_at_a_terminal_and_none_that_flags_answer()
    {
        var asking = PageCommand.Of("docs/guides/advise.md", "trireme advise").With("trireme", Repository.Executable);
        var dialogue = await Shell.RunAsync("script", ["--quiet", "--return", "--command", asking.Text, "/dev/null"], input: new string('\n', 6));
        Assert.Equal(6, dialogue.Split("? [").Length - 1);

        Assert.Matches(@"breakdowns\W+0\.3 ", await PageCommand.Of("docs/guides/advise.md", "trireme advise --machines").TypeAsync(_folder.Path));
    }

    [Fact]
    public async Task Check_reads_a_chart_from_a_pipe()
    {
        Directory.CreateDirectory(_folder["chart/templates"]);
        await File.WriteAllTextAsync(_folder["chart/Chart.yaml"], "{apiVersion: v2, name: shop, version: 1.0.0}");
        await File.WriteAllTextAsync(_folder["chart/templates/shop.yaml"], LonelyShop.Manifest);

        Assert.Contains("single-replica", await PageCommand.Of("docs/guides/check.md", "helm template").TypeAsync(_folder.Path, exitCode: 5));
    }

    [Fact]
    public Task Check_finds_what_it_knew_no_more_and_fails_only_from_the_level_that_is_named() => InSimulatedLabAsync(async kubeconfig =>
    {
        await Shell.RunAsync("kubectl", ["--kubeconfig", kubeconfig, "create", "-f", "-"], input: LonelyShop.Manifest);
        await Shell.RunAsync("kubectl", ["--kubeconfig", kubeconfig, "rollout", "status", "deployment/shop", "--timeout=120s"]);

        Assert.Contains("single-replica", await PageCommand.Of("docs/guides/check.md", "trireme check").TypeAsync(_folder.Path, kubeconfig, exitCode: 5));
        await PageCommand.Of("docs/guides/check.md", "trireme check -o json").TypeAsync(_folder.Path, kubeconfig, exitCode: 5);
        Assert.DoesNotContain("single-replica", await LabFixture.TriremeAsync("check", "--name", Name, "--since", _folder["known.json"], "--fail-on", "never"));
        var sarif = JsonElement.Parse(await PageCommand.Of("docs/guides/check.md", "trireme check -o sarif").TypeAsync(_folder.Path, kubeconfig));
        Assert.Contains("single-replica", sarif.GetProperty("runs")[0].GetProperty("results").EnumerateArray().Select(result => result.GetProperty("ruleId").GetString()));
    });

    /// <summary>With the faults that simulated nodes can have: on machines these three runs take a quarter of an hour and more.</summary>
    [Fact]
    public Task Chaos_runs_by_a_seed_for_a_time_and_by_names() => InSimulatedLabAsync(async kubeconfig =>
    {
        Assert.Equal(3, (await FaultsOfAsync(PageCommand.Of("docs/guides/chaos.md", "trireme chaos run --seed"))).Count);

        // Chance might begin with a fault that does not come about here, and the time be over before the next.
        Assert.Contains("node-cordoned", await FaultsOfAsync(PageCommand.Of("docs/guides/chaos.md", "trireme chaos run --for").With("10m", "15s").And("--seed 7")));
        Assert.Equal(
            ["node-cordoned", "system-pod-deleted"], await FaultsOfAsync(PageCommand.Of("docs/guides/chaos.md", "trireme chaos run '").With("etcd", "node").With("disk-full", "system-pod-deleted")));

        async Task<List<string?>> FaultsOfAsync(PageCommand run) =>
            [.. JsonElement.Parse(await run.And("-o json").TypeAsync(_folder.Path, kubeconfig)).GetProperty("faults").EnumerateArray().Select(fault => fault.GetProperty("fault").GetString())];
    });

    [Fact]
    public async Task A_migration_leaves_one_stored_version()
    {
        string[] arguments = ["server", "--data-dir", _folder["data"], "--secure-port", "0", "--runtime-config", "storagemigration.k8s.io/v1beta1"];
        using var server = Process.Start(new ProcessStartInfo(Repository.Executable, arguments) { RedirectStandardOutput = true, RedirectStandardError = true })!;
        var (kubeconfig, log) = (_folder["data/admin.conf"], server.StandardError.ReadToEndAsync());
        try
        {
            using var deadline = Eventually.Deadline();
            while (!(await server.StandardOutput.ReadLineAsync(deadline.Token) ?? throw new IOException(await log)).StartsWith("Ready", StringComparison.Ordinal))
            {
            }

            await DefineAsync(stored: "v1");
            await KubectlAsync(["wait", "crd/things.ex.com", "--for=condition=Established", "--timeout=120s"]);
            await LabFixture.EventuallyAsync("a thing is made", LabFaults.Deadline, async () =>
            {
                var made = await Shell.TryAsync("kubectl", ["--kubeconfig", kubeconfig, "apply", "-f", "-"], input: """{"apiVersion":"ex.com/v1","kind":"Thing","metadata":{"name":"one"}}""");
                return (made.ExitCode == 0, made.Errors);
            });
            await DefineAsync(stored: "v2");

            await PageCommand.Of("docs/decisions/beta-kinds.md", "kubectl create").TypeAsync(_folder.Path, kubeconfig);
            await PageCommand.Of("docs/decisions/beta-kinds.md", "kubectl wait").And("--timeout=120s").TypeAsync(_folder.Path, kubeconfig);

            Assert.Equal("v2", await KubectlAsync(["get", "crd/things.ex.com", "-o", "jsonpath={.status.storedVersions[*]}"]));
        }
        finally
        {
            server.Kill();
            await server.WaitForExitAsync();
        }

        Task<string> KubectlAsync(string[] words, string? input = null) => Shell.RunAsync("kubectl", ["--kubeconfig", kubeconfig, .. words], input: input);

        Task DefineAsync(string stored) => KubectlAsync(["apply", "-f", "-"], $$"""
            apiVersion: apiextensions.k8s.io/v1
            kind: CustomResourceDefinition
            metadata: {name: things.ex.com}
            spec:
              group: ex.com
              scope: Namespaced
              names: {kind: Thing, plural: things}
              versions:
              - {name: v1, served: true, storage: {{stored == "v1"}}, schema: {openAPIV3Schema: {type: object} } }
              - {name: v2, served: true, storage: {{stored == "v2"}}, schema: {openAPIV3Schema: {type: object} } }
            """);
    }

    private static async Task InSimulatedLabAsync(Func<string, Task> withKubeconfig)
    {
        await LabFixture.TriremeAsync("down", "--name", Name);
        try
        {
            await LabFixture.TriremeAsync("up", "--name", Name, "--simulate-nodes");
            await withKubeconfig((await LabFixture.TriremeAsync("kubeconfig", "--name", Name)).Trim());
        }
        finally
        {
            await LabFixture.TriremeAsync("down", "--name", Name);
        }
    }
}
