using System.CommandLine;
using Trireme.Api;
using Trireme.Commands.Setup;
using Trireme.Import;
using Trireme.Import.Reading;
using Trireme.Import.Restoring;
using Trireme.Import.Restoring.Copies;
using Trireme.Output;

namespace Trireme.Commands.Backup;

/// <summary>How a restore has ended.</summary>
/// <param name="ExitCode">The command's.</param>
/// <param name="Applied">Null unless all objects were restored.</param>
internal sealed record RestoreOutcome(ExitCode ExitCode, ImportReport? Applied = null);

/// <summary>What <c>undelete</c> and <c>backup restore</c> share: flags, the plan, and its confirmation.</summary>
internal sealed class RestoreFlags(string intoHelp)
{
    private static readonly Dictionary<string, CopyAccess> s_copyAccess = new()
    {
        ["custom-resources"] = CopyAccess.CustomResources,
        ["api"] = CopyAccess.Api,
        ["network"] = CopyAccess.Network,
        ["traffic"] = CopyAccess.Traffic,
        ["jobs"] = CopyAccess.Jobs,
        ["host"] = CopyAccess.Host,
        ["volumes"] = CopyAccess.Volumes,
    };

    private readonly Option<bool> _replace = new("--replace")
    {
        Description = "Overwrite existing objects, and delete existing claims to give them the saved data",
    };
    private readonly Option<bool> _allowEmpty = new("--allow-empty-volumes")
    {
        Description = "Restore claims whose data is gone, with empty volumes",
    };
    private readonly Option<bool> _startNewer = new("--start-newer")
    {
        Description = "Let workloads that are newer than the saved ones run on the restored data",
    };
    private readonly Option<bool> _ignoreGitOps = new("--ignore-gitops")
    {
        Description = "Proceed although Argo CD or Flux seems able to undo the restore",
    };
    private readonly Option<string[]> _copyAllow = new("--copy-allow")
    {
        Description = $"With --into, lift protections of the original: {string.Join(", ", s_copyAccess.Keys)}",
        HelpName = "LIST",
    };
    private readonly Option<bool> _dryRun = MachineOptions.DryRun();
    private readonly Option<bool> _yes = new("--yes", "-y") { Description = "Do not ask for confirmation" };
    private readonly Option<string> _output = ScriptOutput.Flag();

    public Option<string?> Into { get; } = new("--into") { Description = intoHelp, HelpName = "NAME" };

    public static string CheckNamespace(string name) =>
        NameRules.Dns1123Label(name).Count == 0
            ? name
            : throw new UsageException($"\"{name}\" is not a valid namespace name");

    public Command AddTo(Command command)
    {
        Array.ForEach<Option>(
            [Into, _copyAllow, _replace, _startNewer, _ignoreGitOps, _allowEmpty, _dryRun, _yes, _output],
            command.Add
        );
        return command;
    }

    /// <summary>Beside JSON or YAML, text goes to standard error.</summary>
    public ImportText Text(ParseResult parsed) =>
        new(parsed.GetValue(_output) == "table" ? Console.Out : Console.Error);

    public RestoreOptions Options(ParseResult parsed, string? from, string? to) =>
        new()
        {
            Move = to is null
                ? null
                : (
                    from ?? throw new UsageException("--into applies only to objects in a namespace"),
                    CheckNamespace(to)
                ),
            Replace = parsed.GetValue(_replace),
            AllowEmptyVolumes = parsed.GetValue(_allowEmpty),
            StartNewer = parsed.GetValue(_startNewer),
            IgnoreGitOps = parsed.GetValue(_ignoreGitOps),
            CopyAccess = ParseCopyAccess(parsed.GetValue(_copyAllow) ?? [], isCopy: to is not null),
        };

    public async Task<RestoreOutcome> ApplyAsync(
        ParseResult parsed,
        RestorePlan plan,
        IEnumerable<string> heading,
        CancellationToken cancellationToken
    )
    {
        var text = Text(parsed);
        heading.ToList().ForEach(text.WriteLine);
        text.WriteSection("Volumes", plan.Volumes);
        text.WriteChanges(plan.Report);
        text.WriteSection("Will be stopped", plan.Effects.Stops);
        text.WriteSection("Will not come back", plan.Effects.NotRestored);
        text.WriteSection("Will act afterwards", plan.Effects.WillAct);
        text.WriteSection("Problems", plan.Problems);
        text.WriteLine("");
        if (plan.Problems.Count > 0)
        {
            return new(CommandFailure.Report("nothing was changed: fix the problems above and run this again"));
        }

        var isDryRun = parsed.GetValue(_dryRun);
        if (!isDryRun && !parsed.GetValue(_yes) && !ClusterCommand.Confirm())
        {
            return new(CommandFailure.Report("nothing was changed: type 'yes' or pass --yes to apply the plan"));
        }

        var report = isDryRun ? plan.Report : await RunAsync(plan, text, cancellationToken);
        text.WriteResult(plan.Report, report);
        if (parsed.GetValue(_output) is ("json" or "yaml") and var format)
        {
            var described = report with { Notice = string.Join('\n', plan.Volumes), Effects = plan.Effects };
            ScriptOutput.Write(described.ToJson(), format);
        }

        return report.Objects.Any(item => item.Action == ImportAction.Fail)
            ? new(CommandFailure.Report("some objects cannot be restored. Fix the causes and run this again"))
            : new(ExitCode.Done, isDryRun ? null : report);
    }

    private static async Task<ImportReport> RunAsync(
        RestorePlan plan,
        ImportText text,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return await plan.ApplyAsync(TimeProvider.System, text.WriteLine, cancellationToken);
        }
        finally
        {
            text.WriteSection("Held", plan.Holds);
        }
    }

    private static CopyAccess ParseCopyAccess(string[] lists, bool isCopy)
    {
        if (lists.Length > 0 && !isCopy)
        {
            throw new UsageException("--copy-allow needs --into");
        }

        var allowed = CopyAccess.None;
        foreach (var name in lists.SelectMany(list => list.Split(',')))
        {
            allowed |= s_copyAccess.TryGetValue(name, out var access)
                ? access
                : throw new UsageException(
                    $"--copy-allow takes {string.Join(", ", s_copyAccess.Keys)}, not \"{name}\""
                );
        }

        return allowed;
    }
}
