using System.CommandLine;
using System.Text.Json;
using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Audit.Checking;
using Trireme.Audit.Findings;
using Trireme.Audit.Machines;
using Trireme.Audit.Reading;
using Trireme.Audit.Rules;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands.Checks;

/// <summary><c>trireme check</c>: the single points of failure of any cluster, or of manifests.</summary>
internal static class CheckCommand
{
    private static readonly TargetFlags s_target = new();
    private static readonly Option<string> s_output = ScriptOutput.Flag("sarif");
    private static readonly Option<string[]> s_files = new("--filename", "-f")
    {
        Description = "Check manifests instead of a cluster: files, directories, Helm chart directories, or - for standard input",
        HelpName = "PATH",
        AllowMultipleArgumentsPerToken = true,
    };

    private static readonly Option<string[]> s_kustomize = new("--kustomize", "-k") { Description = "Check a kustomization, rendered by kustomize or kubectl; may be repeated", HelpName = "DIR" };
    private static readonly Option<bool> s_recursive = new("--recursive", "-R") { Description = "Accepted as in kubectl; directories are always read recursively" };
    private static readonly Option<string[]> s_values = new("--values") { Description = "Values file for the Helm charts in -f; may be repeated", HelpName = "FILE" };
    private static readonly Option<string?> s_config = new("--config") { Description = "Settings file with findings to ignore and paths to exclude", HelpName = "FILE" };
    private static readonly Option<string?> s_namespace = new("--namespace", "-n") { Description = "Check only this namespace; for manifests, the default namespace" };
    private static readonly Option<string[]> s_machines = new("--machine") { Description = "Output of 'trireme check machine' from a node; may be repeated", HelpName = "FILE" };
    private static readonly Option<string[]> s_ignore = new("--ignore") { Description = $"Rules to ignore, as in the annotation {CheckReport.IgnoreAnnotation}", HelpName = "RULE,..." };
    private static readonly Option<string?> s_since = new("--since")
    {
        Description = "Show only findings that are new or worse than in a saved JSON report, or whose objects changed within a duration such as 24h",
        HelpName = "FILE|DURATION",
    };

    private static readonly Option<string> s_level = new Option<string>("--level") { Description = "Lowest level to show (default: warning for table output, otherwise info)" }
        .AcceptOnlyFromAmong("info", "warning", "critical");

    private static readonly Option<string> s_failOn = new Option<string>("--fail-on") { Description = "Lowest level that causes exit code 5", DefaultValueFactory = _ => "warning" }
        .AcceptOnlyFromAmong("info", "warning", "critical", "never");

    public static Command Create() => s_target.AddTo(new Command("check", "Find single points of failure in any Kubernetes cluster or in manifests (read-only)")
    {
        s_files, s_kustomize, s_recursive, s_values, s_config, s_namespace, s_machines, s_level, s_failOn, s_ignore, s_since, s_output, Rules(), Machine(),
    }).Runs(RunAsync);

    private static Command Rules()
    {
        var names = new Argument<string[]>("RULE");
        return new Command("rules", "Describe all rules, or the named ones") { names }.Runs((parsed, _) =>
        {
            var rules = parsed.GetValue(names) is [_, ..] named ? named.Select(Find) : RuleTable.All;
            Console.WriteLine(string.Join("\n\n", rules.Select(r => $"## {r.Name}\n\n{r.Why}")));
            return Task.FromResult(ExitCode.Done);
        });
    }

    private static Command Machine()
    {
        var node = new Option<string?>("--node") { Description = "Node name, if it differs from the hostname" };
        return new Command("machine", "Print the state of this machine's etcd member, certificates, clock and API endpoints") { node }.Runs(async (parsed, cancellationToken) =>
        {
            var facts = await new MachineSurvey(TimeProvider.System).ReadAsync(null, cancellationToken);
            Console.WriteLine((facts with { Name = parsed.GetValue(node) ?? facts.Name }).ToJson());
            return ExitCode.Done;
        });
    }

    private static async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        var options = Since(new CheckOptions { Ignore = [.. (parsed.GetValue(s_ignore) ?? []).SelectMany(names => names.Split(',')).Select(name => Find(name).Name)] }, parsed.GetValue(s_since));
        var settings = parsed.GetValue(s_config) is { } config ? CheckSettings.Parse(await InputFile.ReadAsync(config, cancellationToken), config) : new([], []);
        options = options with { Exclusions = settings.Ignore };
        var machines = Paths(parsed, s_machines)
            .Select(file => MachineFacts.Parse(InputFile.Read(file)) ?? throw new ConfigurationException($"{file} is not the output of 'trireme check machine'")).ToList();
        var report = new[] { s_files, s_kustomize, s_values }.Any(flag => Paths(parsed, flag).Length > 0)
            ? CheckReport.Of(await ReadManifestsAsync(parsed, settings, cancellationToken) with { Machines = machines }, options)
            : await OfClusterAsync(s_target.Locate(parsed), machines, options with { Namespace = parsed.GetValue(s_namespace) }, cancellationToken);
        var (format, level) = (parsed.GetRequiredValue(s_output), LevelOf(parsed.GetValue(s_level)));
        if (format == "table")
        {
            AuditText.Write(report, level ?? Level.Warning);
        }
        else
        {
            var shown = report with { Findings = [.. report.Findings.Where(f => f.Level >= (level ?? Level.Info))] };
            ScriptOutput.Write(format == "sarif" ? shown.ToSarif() : shown.ToJson(), format);
        }

        return report.Findings.Any(f => f.Level >= LevelOf(parsed.GetValue(s_failOn))) ? ExitCode.Findings : ExitCode.Done;
    }

    private static string[] Paths(ParseResult parsed, Option<string[]> flag) =>
        (parsed.GetValue(flag) ?? []) is var paths && !paths.Contains("") ? paths : throw new UsageException($"{flag.Name} requires a path");

    private static async Task<CheckReport> OfClusterAsync(Target target, List<MachineFacts> machines, CheckOptions options, CancellationToken cancellationToken)
    {
        var only = options.Namespace;
        using var connection = new ClusterConnection(target.SignInAsync, TimeProvider.System);
        var inventory = await target.ReadAsync(connection, withEvents: false, only, cancellationToken);
        if (machines.Find(m => !inventory.Objects.Any(o => o is Node && o.Metadata.Name == m.Name)) is { } stranger)
        {
            throw new ConfigurationException($"nodes \"{stranger.Name}\" not found: run 'trireme check machine --node NAME' with the name of the Node");
        }

        return only is null || inventory.Objects.Any(o => (o is Namespace ? o.Metadata.Name : o.Metadata.Namespace) == only)
            ? CheckReport.Of(inventory with { Machines = machines }, options with { KubectlFlags = target.KubectlFlags })
            : throw new ConfigurationException($"namespaces \"{only}\" not found");
    }

    private static async Task<Inventory> ReadManifestsAsync(ParseResult parsed, CheckSettings settings, CancellationToken cancellationToken)
    {
        // -f takes every word up to the next known flag, including a misspelled one.
        if (Paths(parsed, s_files).FirstOrDefault(path => path is ['-', _, ..] && !Path.Exists(path)) is { } flag)
        {
            throw new UsageException($"Unknown flag {flag}. See 'trireme check --help'");
        }

        var loader = new ManifestLoader(parsed.GetValue(s_namespace) ?? "default") { ExcludePaths = settings.ExcludePaths, HelmValues = Paths(parsed, s_values) };
        foreach (var path in Paths(parsed, s_files))
        {
            await loader.LoadAsync(path, cancellationToken);
        }

        foreach (var directory in Paths(parsed, s_kustomize))
        {
            await loader.KustomizeAsync(directory, cancellationToken);
        }

        return loader is { HelmValues.Count: > 0, HasRenderedChart: false }
            ? throw new UsageException("--values requires a Helm chart directory in -f")
            : loader.Manifests.ToInventory(TimeProvider.System.GetUtcNow());
    }

    private static Dictionary<string, Level> ReadBaseline(string file)
    {
        try
        {
            return CheckReport.KnownOf(InputFile.Read(file));
        }
        catch (JsonException e)
        {
            throw new ConfigurationException($"{file}: line {(e.LineNumber ?? 0) + 1}: not a valid report. Create one with 'trireme check -o json'", e);
        }
    }

    private static CheckOptions Since(CheckOptions options, string? since) => since switch
    {
        null => options,
        _ when File.Exists(since) => options with { Known = ReadBaseline(since) },
        _ when GoDuration.TryParse(FileFields.DaysToHours(since), out var time) && time.TotalDays is >= 0 and < 100_000 => options with { Since = TimeProvider.System.GetUtcNow() - time },
        _ => throw new UsageException($"--since {since} is neither a file nor a duration such as 24h"),
    };

    private static Level? LevelOf(string? name) => Enum.TryParse<Level>(name, ignoreCase: true, out var level) ? level : null;

    private static Rule Find(string name) => RuleTable.All.FirstOrDefault(r => r.Name == name) ?? throw new UsageException($"Unknown rule \"{name}\": 'trireme check rules' lists them");
}
