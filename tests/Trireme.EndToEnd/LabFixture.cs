using System.Text.Json;
using Trireme.EndToEnd;
using Trireme.EndToEnd.Pages;
using Xunit.v3;

[assembly: AssemblyFixture(typeof(LabFixture))]

namespace Trireme.EndToEnd;

/// <summary>One lab of three servers in three zones for all tests, built by the very command that a user types.</summary>
public sealed class LabFixture : IAsyncDisposable, INotifyTestLifecycleAsync
{
    public const string Name = "e2e";

    private bool _exists;
    private bool _isReady;

    /// <summary>The web service of Manifests/web.yaml, as the host reaches it.</summary>
    public Uri WebUrl { get; private set; } = null!;

    public string Kubeconfig { get; private set; } = "";

    /// <summary>What <c>up</c> printed.</summary>
    public string UpOutput { get; private set; } = "";

    internal IReadOnlyDictionary<string, string> Environment => new Dictionary<string, string> { ["KUBECONFIG"] = Kubeconfig };

    private async Task StartAsync()
    {
        _exists = true;
        await TriremeAsync("down", "--name", Name);
        UpOutput = await TriremeAsync([.. PageCommand.Of("README.md", "./trireme up").Arguments, "--name", Name, "--no-egress"]);
        Kubeconfig = (await TriremeAsync("kubeconfig", "--name", Name)).Trim();
        using var lab = await DescribeAsync();
        WebUrl = new Uri($"http://{lab.RootElement.GetProperty("virtualIP").GetString()}:30081/");
        _isReady = true;
    }

    public async ValueTask DisposeAsync()
    {
        if (_exists)
        {
            _exists = _isReady = false;
            await TriremeAsync("down", "--name", Name);
        }
    }

    /// <summary>Whether a test class does without this lab. Such classes come last in their lane.</summary>
    internal static bool IsUnusedBy(IXunitTestClass test) =>
        test.TestCollection.CollectionDefinition is not null
        && !test.Class.GetConstructors().SelectMany(c => c.GetParameters()).Any(p => p.ParameterType == typeof(LabFixture));

    /// <summary>The lab starts with its first test. An idle lab takes CPU too, so it makes way for a test that has the host to itself.</summary>
    public async ValueTask OnTestStartingAsync(IXunitTest test)
    {
        var lane = test.TestCase.TestCollection.CollectionDefinition;
        var isSerial = System.Environment.GetEnvironmentVariable("TRIREME_TEST_LABS") == "1";
        if (!IsUnusedBy(test.TestCase.TestClass))
        {
            await (_isReady ? Task.CompletedTask : StartAsync());
        }
        else if (lane == typeof(Alone) || (lane == typeof(OwnLabs) && isSerial))
        {
            await DisposeAsync();
        }
    }

    /// <summary>A test that fails may leave the lab in pieces. Its logs are kept in <c>artifacts/failures</c>, and the next test gets a new one: one fault is one failure.</summary>
    public async ValueTask OnTestFinishedAsync(IXunitTest test)
    {
        if (TestContext.Current.TestState!.Result != TestResult.Failed || IsUnusedBy(test.TestCase.TestClass))
        {
            return;
        }

        _isReady = false;
        var kept = Directory.CreateDirectory(Path.Combine(Repository.Root, "artifacts", "failures", test.TestMethod.MethodName)).FullName;
        foreach (var machine in await Attacks.LabMachineFiles.AllAsync())
        {
            await Shell.TryAsync("cp", ["-rT", machine["logs"], Path.Combine(kept, machine.Name)]);
        }
    }

    /// <summary>Runs the program; it must succeed.</summary>
    internal static Task<string> TriremeAsync(params string[] arguments) =>
        Shell.RunAsync(Repository.Program, arguments);

    /// <summary>Runs a subcommand of <c>trireme lab</c> on this lab.</summary>
    internal static Task<string> LabAsync(params string[] arguments) => TriremeAsync(["lab", .. arguments, "--name", Name]);

    /// <summary>For each server a kubeconfig that leads to it alone.</summary>
    internal static Task<string[]> StraightKubeconfigsAsync() =>
        Task.WhenAll(LabFaults.Servers.Select(async server => (await TriremeAsync("kubeconfig", "--name", Name, "--server", server)).Trim()));

    /// <summary>Runs kubectl against the highly available endpoint; it must succeed.</summary>
    internal Task<string> KubectlAsync(params string[] arguments) => Shell.RunAsync("kubectl", arguments, Environment);

    /// <summary>
    /// Runs kubectl until it succeeds: for tests that break or fill the lab so far that a connection or an answer may be lost, and promise something else. The command has to bear being
    /// run twice.
    /// </summary>
    internal async Task<string> AskAsync(string[] arguments, string? input = null)
    {
        var answer = "";
        await EventuallyAsync($"kubectl {string.Join(' ', arguments)}", TimeSpan.FromMinutes(5), async () =>
        {
            var result = await Shell.TryAsync("kubectl", arguments, Environment, input);
            answer = result.Output;
            return (result.ExitCode == 0, result.Output + result.Errors);
        });
        return answer;
    }

    /// <summary>Waits for a rollout; what its pods say of themselves is in the failure.</summary>
    internal async Task RolloutAsync(string deployment, TimeSpan within)
    {
        var result = await Shell.TryAsync("kubectl", ["rollout", "status", "deployment/" + deployment, $"--timeout={within.TotalSeconds:0}s"], Environment);
        if (result.ExitCode != 0)
        {
            var pods = await Shell.TryAsync("kubectl", ["describe", "pods", "-l", "app=" + deployment], Environment);
            var status = await Shell.TryAsync(Repository.Program, ["status", "--name", Name], Environment);
            Assert.Fail($"{deployment} is not rolled out after {within}:\n{result.Output}{result.Errors}\n{pods.Output}{pods.Errors}\n{status.Output}{status.Errors}");
        }
    }

    /// <summary>The machine whose component holds a lease.</summary>
    internal async Task<string> HolderAsync(string lease)
    {
        var holder = await KubectlAsync("-n", "kube-system", "get", "lease", lease, "-o", "jsonpath={.spec.holderIdentity}");
        return holder.Split('_')[0];
    }

    /// <summary><c>lab ls -o json</c>.</summary>
    internal static async Task<JsonDocument> DescribeAsync() => JsonDocument.Parse(await LabAsync("ls", "-o", "json"));

    /// <summary><c>status -o json</c>, as soon as it says something. One look proves nothing: who does not answer it within a second counts as silent.</summary>
    internal static async Task<JsonElement> StatusAsync(string what, Func<JsonElement, bool> holds)
    {
        JsonElement status = default;
        await EventuallyAsync(what, TimeSpan.FromMinutes(2), async () =>
        {
            var said = await Shell.TryAsync(Repository.Program, ["status", "--name", Name, "-o", "json"]);
            return (said.ExitCode == 0 && holds(status = JsonElement.Parse(said.Output)), said.ToString());
        });
        return status;
    }

    /// <summary>The one member of the store of which something holds, as <c>status</c> shows it.</summary>
    internal static async Task<JsonElement> MemberAsync(string what, Func<JsonElement, bool> holds) =>
        (await StatusAsync($"one member {what}", status => status.GetProperty("members").EnumerateArray().Count(holds) == 1)).GetProperty("members").EnumerateArray().Single(holds);

    /// <summary>Waits until so many members of the store work.</summary>
    internal static Task WorkingAsync(int members) =>
        StatusAsync($"{members} members work", status => status.GetProperty("quorum") is { ValueKind: JsonValueKind.Object } quorum && quorum.GetProperty("healthy").GetInt32() == members);

    /// <summary>Polls until a condition holds; what it last saw is in the failure.</summary>
    internal static async Task EventuallyAsync(string what, TimeSpan within, Func<Task<(bool Holds, string Seen)>> condition)
    {
        var deadline = TimeProvider.System.GetTimestamp();
        while (true)
        {
            var (holds, seen) = await condition();
            if (holds)
            {
                return;
            }

            Assert.True(TimeProvider.System.GetElapsedTime(deadline) < within, $"{what}: not within {within}; last seen: {seen}");

            // Asking takes the processors from what is waited for.
            await Task.Delay(TimeProvider.System.GetElapsedTime(deadline).TotalSeconds < 10 ? 250 : 1000);
        }
    }
}
