using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using System.Text.RegularExpressions;
using Trireme.Cluster.Packaging;
using Trireme.Cluster.Ssh;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Apply;

/// <summary>One host during a run: its connection, its lock, and the commands that run on it.</summary>
internal sealed partial class RemoteHost(
    HostSpec spec,
    string document,
    bool verbose,
    Action<string> say,
    TimeProvider time
) : IAsyncDisposable
{
    private const int UsageExitCode = 2;
    private const string MessagePrefix = "trireme: ";

    // Rollouts over 50 machines take hours, and every command has deadlines of its own.
    private static readonly TimeSpan s_commandTimeout = TimeSpan.FromHours(12);

    private SshSession? _session;
    private HostInstaller? _installer;
    private IReadOnlyList<string> _shownInPlan = [];

    public HostSpec Spec => spec;

    /// <summary>The same for all addresses of one running system.</summary>
    public string Identity { get; private set; } = "";

    public HostInstaller Installer => _installer ?? throw new InvalidOperationException("Not connected");

    private SshSession Session => _session ?? throw new InvalidOperationException("Not connected");

    public void Say(string text) => say($"{spec.Name}: {text}");

    public async Task ConnectAsync(ReleaseFolder release, bool mayPrompt, CancellationToken stop)
    {
        await DisposeAsync();
        _session = await SshSession.OpenAsync(spec.Ssh, mayPrompt, time, stop);
        var lines = (await Session.RunAsync(new("probe"), stop)).Split('\n').Select(line => line.Split('=', 2));
        var probe = lines.DistinctBy(parts => parts[0]).ToDictionary(parts => parts[0], parts => parts[^1]);
        Identity = probe["identity"];
        _installer = new(Session, release, spec.Format, probe);
    }

    /// <summary>Waits for other runs, including the step that a killed run left behind.</summary>
    public async Task LockAsync(CancellationToken stop)
    {
        if ((await Session.TryAsync(new("lock", "0"), stop)).Succeeded)
        {
            return;
        }

        Say("waiting for another 'trireme cluster apply' to finish");
        if (!(await Session.TryAsync(new("lock", "900"), stop)).Succeeded)
        {
            throw new PhaseException("another 'trireme cluster apply' is still running after 15 minutes: retry later");
        }
    }

    /// <summary>Reads the host's state. It writes only to the session's scratch directory.</summary>
    public async Task<HostFacts> InspectAsync(ClusterFile file, CancellationToken stop)
    {
        var sent = time.GetUtcNow();
        var clock = await Session.RunAsync(new("clock"), stop);
        var error = (time.GetUtcNow() - sent) / 2;
        var seconds = ConfigurationException.Reading("The output of date", () =>
            double.Parse(clock, CultureInfo.InvariantCulture)
        );
        await Installer.StageAsync(stop);
        var facts = new HostFacts(spec, (await AskAsync(AgentAction.Inspect, stop)).Machine!)
        {
            ClockOffset = DateTimeOffset.UnixEpoch.AddSeconds(seconds) - (sent + error),
            ClockError = error,
        };
        if (!facts.Stays)
        {
            return facts;
        }

        // A running machine is checked with its own settings, of which the file may name only a few.
        string[] config = facts.Member?.Role == spec.Role ? [] : ["--config", "-"];
        var preflight = await QueryAsync(["preflight", .. config], document, AgentJson.Default.PreflightOutput, stop);
        var forStorage = facts.StoragePackages(file);
        var toInstall = await Installer.PrepareAsync(
            [.. preflight.MissingPackages.Union(Installer.UsesApt ? forStorage : [])],
            stop
        );
        var findings = preflight
            .Findings.Where(item => item.Check != "packages" || !Installer.InstallsDependencies)
            .ToList();
        if (forStorage.Count > 0 && !Installer.UsesApt)
        {
            var fix = $"Install your distribution's equivalents of {string.Join(' ', forStorage)}";
            findings.Add(new("storage", "error", "It lacks the packages for replicated storage:", [fix]));
        }

        if (Installer.Skipped is { Count: > 0 } skipped)
        {
            findings.Add(
                new(
                    "packages",
                    "warning",
                    "It lacks recommended packages:",
                    [$"apt-get install {string.Join(' ', skipped)}"]
                )
            );
        }

        _shownInPlan = [.. findings.SelectMany(item => item.Fix.Prepend(item.Message))];
        return facts with { ToInstall = toInstall, Preflight = findings };
    }

    public Task<AgentReply> AskAsync(AgentAction action, CancellationToken stop) => AskAsync(action, [], null, stop);

    public Task<AgentReply> AskAsync(
        AgentAction action,
        IReadOnlyList<string> machines,
        Invitation? invitation,
        CancellationToken stop
    ) => AskAsync(Request(action) with { Machines = machines, Invitation = invitation }, stop);

    public AgentRequest Request(AgentAction action) => new(action, spec.DataDirectory, document);

    public async Task<AgentReply> AskAsync(AgentRequest request, CancellationToken stop)
    {
        var input = JsonSerializer.Serialize(request, AgentJson.Default.AgentRequest);
        var result = await Session.TryAsync(
            new("run", input, Installer.Binary, "cluster", "agent") { Progress = Report, Timeout = s_commandTimeout },
            stop
        );
        if (result.ExitCode == UsageExitCode)
        {
            throw new PhaseException("the release is older than 'trireme cluster apply': use a newer one");
        }

        var reply = Array.Find(result.Output.Split('\n'), line =>
            line.StartsWith(AgentReply.Prefix, StringComparison.Ordinal)
        );
        return reply is null
            ? throw Failure(result)
            : Parse(reply[AgentReply.Prefix.Length..], AgentJson.Default.AgentReply);
    }

    /// <summary>Runs a command of the release's binary and shows its output.</summary>
    public async Task RunAsync(string[] arguments, string input, CancellationToken stop)
    {
        var result = await Session.TryAsync(
            Command(Installer.Binary, arguments, input) with
            {
                Verb = "follow",
                Progress = Say,
            },
            stop
        );
        if (!result.Succeeded)
        {
            throw Failure(result with { Errors = result.Output.Split('\n')[^1] });
        }
    }

    /// <summary>Runs a command with <c>-o json</c>. A check that fails still prints its answer.</summary>
    public async Task<T> QueryAsync<T>(string[] arguments, string input, JsonTypeInfo<T> type, CancellationToken stop)
    {
        var result = await Session.TryAsync(Command(Installer.Binary, [.. arguments, "-o", "json"], input), stop);
        return result.Output.StartsWith('{') ? Parse(result.Output, type) : throw Failure(result);
    }

    /// <summary>Asks whichever version is installed; null if there is none, or it cannot answer.</summary>
    public async Task<T?> TryQueryInstalledAsync<T>(string[] arguments, JsonTypeInfo<T> type, CancellationToken stop)
        where T : class
    {
        var result = await Session.TryAsync(Command(Installer.InstalledBinary, [.. arguments, "-o", "json"], ""), stop);
        return result.Succeeded ? Parse(result.Output, type) : null;
    }

    public ValueTask DisposeAsync() =>
        Interlocked.Exchange(ref _session, null)?.DisposeAsync() ?? ValueTask.CompletedTask;

    private SshRequest Command(string binary, string[] arguments, string input) =>
        new("run", [input, binary, .. arguments, "--data-dir", spec.DataDirectory]) { Timeout = s_commandTimeout };

    private void Report(string line)
    {
        var isDetail =
            FinishedPhase().IsMatch(line) || _shownInPlan.Any(text => line.Contains(text, StringComparison.Ordinal));
        if (!line.Contains(AgentReply.Prefix, StringComparison.Ordinal) && (verbose || !isDetail))
        {
            Say(line);
        }
    }

    private static T Parse<T>(string json, JsonTypeInfo<T> type) =>
        ConfigurationException.Reading("The host's answer", () => JsonSerializer.Deserialize(json, type)!);

    // Log lines may precede the command's own message.
    private static PhaseException Failure(ProcessResult result)
    {
        var text = "\n" + (result.Error ?? "the command gave no answer");
        return new(ClusterFileReader.WithoutLines(text.Split("\n" + MessagePrefix)[^1].Trim()));
    }

    [GeneratedRegex(@" \([0-9.]+ s\)\z")]
    private static partial Regex FinishedPhase();
}
