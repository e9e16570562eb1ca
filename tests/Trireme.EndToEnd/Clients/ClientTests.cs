using System.Text.Json.Nodes;

namespace Trireme.EndToEnd.Clients;

/// <summary>One scenario by each client: create, watch, patch, apply, be refused, define and use a kind, read a log, run a command. Each has a namespace and a group of its own.</summary>
public class ClientTests(LabFixture lab)
{
    private static readonly string s_folder = Path.Combine(AppContext.BaseDirectory, "Clients");

    [Fact]
    public Task The_client_for_JavaScript_does_the_scenario() =>
        ScriptAsync("client-node", "node", Path.Combine(s_folder, "scenario.mjs"), Path.Combine(Repository.Root, "artifacts/tools/client-node-2.0.3"));

    // Another python3 that is found first does not see Debian's packages.
    [Fact]
    public Task The_client_for_Python_does_the_scenario() => ScriptAsync("client-python", "/usr/bin/python3", Path.Combine(s_folder, "scenario.py"));

    [Theory]
    [InlineData("previous", "1.35")]
    [InlineData("current", "1.36")]
    public Task Kubectl_does_the_scenario(string folder, string version) => InNamespaceAsync("kubectl-" + folder, async (space, definition) =>
    {
        const string Settings = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\ndata: {a: applied}";
        Assert.Contains($"Client Version: v{version}.", await DoAsync("version"), StringComparison.Ordinal);
        await DoAsync("run web --image=localhost/trireme:dev -- demo");
        await DoAsync("apply -f -", definition);

        var created = await DoAsync("create configmap settings --from-literal=a=created -o json");
        await DoAsync("""patch configmap settings --type=json -p [{"op":"replace","path":"/data/a","value":"json"}]""");
        await DoAsync("""patch configmap settings --type=merge -p {"data":{"a":"merge"}}""");
        await DoAsync("""patch configmap settings -p {"data":{"a":"strategic"}}""");
        await RefusedAsync("conflict with \"kubectl-patch\" using v1: .data.a", "apply --server-side -f -", Settings);
        Assert.Contains("-  a: strategic\n+  a: applied", (await TryAsync("diff --server-side --force-conflicts -f -", Settings)).Output, StringComparison.Ordinal);
        Assert.Equal("applied", await DoAsync("apply --server-side --force-conflicts -f - -o jsonpath={.data.a}", Settings));

        await RefusedAsync("(Conflict)", "replace -f -", created);
        await RefusedAsync("(AlreadyExists)", "create -f -", Settings);
        await RefusedAsync("unknown field \"date\"", "create -f -", Settings.Replace("data: {a", "date: {a", StringComparison.Ordinal));
        await RefusedAsync("User \"nobody\" cannot get resource \"configmaps\"", "get configmap settings --as=nobody");
        await DoAsync("delete configmap settings");
        await RefusedAsync("(NotFound): configmaps \"settings\" not found", "get configmap settings");

        // It watches until the condition holds.
        var notes = (string)JsonNode.Parse(definition)!["metadata"]!["name"]!;
        await DoAsync($"wait crd/{notes} --for=condition=Established --timeout=2m");
        await DoAsync("apply --server-side -f -", Note("milk"));
        var read = DoAsync($"wait {notes}/a --for=jsonpath={{.status.read}}=true --timeout=2m");
        await RefusedAsync("spec.text: Too long", "apply --server-side -f -", Note(new string('x', 101)));
        Assert.Matches(@"^NAME +COLOUR\na +yellow\n$", await DoAsync($"get {notes}"));
        Assert.Contains("What is not to be forgotten.", await DoAsync($"explain notes.spec.text --api-version={space}.trireme.test/v1"), StringComparison.Ordinal);
        await DoAsync($"patch {notes} a --subresource=status --type=merge -p " + """{"status":{"read":true}}""");
        await read;

        await DoAsync("wait pod/web --for=condition=Ready --timeout=2m");
        await LabFixture.EventuallyAsync("the pod has said something", LabFaults.Deadline, async () =>
        {
            var log = await DoAsync("logs web");
            return (log.Contains("web is listening", StringComparison.Ordinal), log);
        });
        var failed = await TryAsync("exec web -- /usr/local/bin/trireme nonsense");
        Assert.Equal(2, failed.ExitCode);
        Assert.Contains("nonsense", failed.Errors, StringComparison.Ordinal);

        string Note(string text) => $"apiVersion: {space}.trireme.test/v1\nkind: Note\nmetadata: {{name: a}}\nspec: {{text: {text}}}";

        Task<ShellResult> TryAsync(string line, string? input = null) =>
            Shell.TryAsync(Path.Combine(Repository.Root, "artifacts/tools", folder, "kubectl"), ["-n", space, .. line.Split(' ')], lab.Environment, input);

        async Task<string> DoAsync(string line, string? input = null) => (await TryAsync(line, input)).Succeeded(line);

        async Task RefusedAsync(string words, string line, string? input = null)
        {
            var result = await TryAsync(line, input);
            Assert.True(result.ExitCode == 1 && result.Errors.Contains(words, StringComparison.Ordinal), $"{line} is not refused with '{words}': {result}");
        }
    });

    // The last word tells a script that has come to its end from one that has run out of things to wait for.
    private Task ScriptAsync(string name, string program, params string[] arguments) =>
        InNamespaceAsync(name, async (space, definition) => Assert.Equal("done\n", await Shell.RunAsync(program, [.. arguments, space], lab.Environment, definition)));

    /// <summary>Gives a scenario its namespace and the definition that it is to create, and removes both.</summary>
    private async Task InNamespaceAsync(string space, Func<string, string, Task> scenario)
    {
        await lab.KubectlAsync("create", "namespace", space);
        await lab.KubectlAsync("wait", "-n", space, "serviceaccount/default", "--for=create", "--timeout=2m");
        var definition = await File.ReadAllTextAsync(Path.Combine(s_folder, "notes.json"), TestContext.Current.CancellationToken);
        await scenario(space, definition.Replace("GROUP", $"{space}.trireme.test", StringComparison.Ordinal));
        await lab.KubectlAsync("delete", $"crd/notes.{space}.trireme.test", "namespace/" + space);
    }
}
