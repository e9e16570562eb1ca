using System.CommandLine;
using System.Globalization;
using System.Text;
using System.Text.Json;
using Trireme.Api.Documents;
using Trireme.Cluster;
using Trireme.Cluster.Diagnostics;
using Trireme.Cluster.Supervision;
using Trireme.Cluster.Supervision.Monitoring;
using Trireme.Lab;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands.Diagnostics;

/// <summary><c>trireme logs</c>: the components' logs, merged by time.</summary>
internal sealed class LogsCommand
{
    private const int DefaultTail = 200;

    private static readonly string[] s_components =
    [
        "supervisor",
        .. MachineComponents.Order,
        "fencing-guard",
        "storage-agent",
        "ceph",
        "audit",
    ];
    private static readonly string[] s_timeFormats =
    [
        "yyyy-MM-dd'T'HH:mm:ss.FFFFFFFK",
        "yyyy-MM-dd HH:mm:ssK",
        "yyyy-MM-dd HH:mmK",
        "yyyy-MM-dd'T'HH:mmK",
        "yyyy-MM-dd",
    ];

    private readonly Argument<string[]> _components = new("component")
    {
        Description = "Components such as supervisor, etcd or kubelet; all but audit by default",
        Arity = ArgumentArity.ZeroOrMore,
    };
    private readonly Option<bool> _follow = new("--follow", "-f") { Description = "Keep printing new lines" };
    private readonly Option<string?> _since = new("--since")
    {
        Description = "Start at a time such as 2026-01-02T15:04:05Z, or a duration ago such as 10m",
        HelpName = "TIME",
    };
    private readonly Option<int?> _tail = new("--tail")
    {
        Description = $"Print only the last N lines, -1 for all; {DefaultTail} by default, all with --since",
        HelpName = "N",
    };
    private readonly Option<string[]> _machines = new("--machine", "-m")
    {
        Description = "On a server: read this machine, by name or address; repeatable",
        HelpName = "NAME",
    };
    private readonly Option<bool> _all = new("--all-machines", "-A")
    {
        Description = "On a server: read every machine",
    };
    private readonly Option<string> _output = new Option<string>("--output", "-o")
    {
        Description = "Output format; json prints one object per line",
        DefaultValueFactory = _ => "text",
    }.AcceptOnlyFromAmong("text", "json");
    private readonly Option<string> _directory = MachineOptions.DataDirectory();
    private readonly Option<string> _lab = LabOptions.Name();

    public static Command Create() => new LogsCommand().Build();

    internal static DateTimeOffset ParseSince(string text, DateTimeOffset now)
    {
        if (GoDuration.TryParse(FileFields.DaysToHours(text), out var ago) && ago >= TimeSpan.Zero)
        {
            return ago < now - DateTimeOffset.UnixEpoch ? now - ago : DateTimeOffset.UnixEpoch;
        }

        var culture = CultureInfo.InvariantCulture;
        return DateTimeOffset.TryParseExact(text, s_timeFormats, culture, DateTimeStyles.AssumeUniversal, out var time)
            ? time
            : throw new UsageException("--since must be a duration such as 10m or a time such as 2026-01-02T15:04:05Z");
    }

    private static LogSource Local(MachineDirectory directory, string name) =>
        new(name, LocalDiagnostics.Logs(directory, name, TimeProvider.System).ReadAsync);

    private Command Build() =>
        new Command("logs", "Print the logs of Trireme's components, merged by time")
        {
            _components,
            _follow,
            _since,
            _tail,
            _machines,
            _all,
            _output,
            _directory,
            _lab,
        }.Runs(RunAsync);

    private async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        var directory = MachineOptions.Directory(parsed, _directory);
        var query = QueryOf(parsed, directory);
        using var client = new MachineClient(directory, TimeProvider.System);
        var sources = await SourcesAsync(parsed, directory, client, cancellationToken);
        var isJson = parsed.GetValue(_output) == "json";
        var logs = new ClusterLogs(Print, warning => CommandFailure.Report(warning), TimeProvider.System);
        try
        {
            return await logs.RunAsync(sources, query, cancellationToken) ? ExitCode.Done : ExitCode.Failed;
        }
        catch (IOException error) when (error.HResult == PipeOutput.BrokenPipe)
        {
            return ExitCode.Done;
        }

        void Print(LogEntry entry)
        {
            var origin = sources.Count > 1 ? $"{entry.Machine} {entry.Component}" : entry.Component;
            var line = isJson
                ? JsonSerializer.Serialize(entry, DiagnosticsJson.Default.LogEntry)
                : TerminalText.Escape($"[{origin}] {entry.Line}");
            PipeOutput.Stream.Write(Encoding.UTF8.GetBytes(line + "\n"));
        }
    }

    private LogQuery QueryOf(ParseResult parsed, MachineDirectory directory)
    {
        var components = (parsed.GetValue(_components) ?? []).SelectMany(names => names.Split(',')).ToArray();
        var known = s_components.Union(LocalDiagnostics.Logs(directory, "", TimeProvider.System).Components()).ToList();
        if (components.Except(known).FirstOrDefault(name => !LogQuery.Selects("ceph", name)) is { } unknown)
        {
            throw new UsageException($"Unknown component '{unknown}': use {string.Join(", ", known)}");
        }

        DateTimeOffset? since = parsed.GetValue(_since) is { } text
            ? ParseSince(text, MachineClock.Time.GetUtcNow())
            : null;
        int? tail = parsed.GetValue(_tail) switch
        {
            < -1 => throw new UsageException("--tail must be a number of lines, or -1 for all"),
            -1 => null,
            null when since is null => DefaultTail,
            var given => given,
        };
        return new LogQuery(components, since, tail, parsed.GetValue(_follow));
    }

    private async Task<List<LogSource>> SourcesAsync(
        ParseResult parsed,
        MachineDirectory directory,
        MachineClient client,
        CancellationToken cancellationToken
    )
    {
        var wanted = (parsed.GetValue(_machines) ?? []).SelectMany(names => names.Split(',')).Distinct().ToList();
        var all = parsed.GetValue(_all);
        if (all && wanted.Count > 0)
        {
            throw new UsageException("--all-machines cannot be used with --machine");
        }

        var hasOnlyDefaultLab =
            parsed.GetResult(_directory) is not { Implicit: false }
            && !File.Exists(directory.Config)
            && File.Exists(LabStore.Default(TimeProvider.System).KubeconfigOf(LabOptions.DefaultName));
        if (LabOptions.IsNamed(parsed, _lab) || hasOnlyDefaultLab)
        {
            var lab = LabHost.OpenReal(parsed.GetRequiredValue(_lab), TimeProvider.System);
            var names = wanted.Count > 0 ? wanted : lab.Spec.Machines.Select(machine => machine.Name);
            return [.. names.Select(name => Local(new MachineDirectory(lab.Machine(name).DataDirectory), name))];
        }

        var own = DiagnosedMachine.NameOf(directory);
        if (!all && wanted.All(name => name == own))
        {
            return [Local(directory, own)];
        }

        var machines = await DiagnosedMachine.ListClusterAsync(directory, cancellationToken);
        return [.. (all ? machines : wanted.Select(Find).Distinct()).Select(SourceOf)];

        KnownMachine Find(string name) =>
            machines.FirstOrDefault(machine => machine.Name == name || machine.Address == name)
            ?? throw new UsageException(
                $"Unknown machine '{name}': use {string.Join(", ", machines.Select(m => m.Name))}"
            );

        LogSource SourceOf(KnownMachine machine) =>
            machine.Name == own
                ? Local(directory, own)
                : new(machine.Name, (query, stop) => client.ReadLogsAsync(machine, query, stop));
    }
}
