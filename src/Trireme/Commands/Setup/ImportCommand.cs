using System.CommandLine;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Component.Flags;
using Trireme.Import;
using Trireme.Import.Reading;
using Trireme.Output;

namespace Trireme.Commands.Setup;

/// <summary><c>trireme import</c>: copies the objects of another cluster into this one.</summary>
internal static class ImportCommand
{
    private static readonly TargetFlags s_target = new();
    private static readonly Option<string> s_output = ScriptOutput.Flag();
    private static readonly Option<string> s_from = new("--from")
    {
        Description = "Kubeconfig of the source cluster, which is only read",
        HelpName = "KUBECONFIG",
        Required = true,
    };
    private static readonly Option<string?> s_fromContext = new("--from-context")
    {
        Description = "Context in the source's kubeconfig",
        HelpName = "NAME",
    };
    private static readonly Option<bool> s_dryRun = new("--dry-run")
    {
        Description = "Print the report and change nothing",
    };
    private static readonly Option<string[]> s_namespaces = new("--namespace", "-n")
    {
        Description = "Copy only these namespaces and the cluster-wide objects that they need",
        HelpName = "NAME,...",
    };
    private static readonly Option<string[]> s_exclude = new("--exclude")
    {
        Description = "Objects to leave out, such as namespace/test or deployment/mail-*; may be repeated",
        HelpName = "KIND[/NAME]",
    };
    private static readonly Option<string[]> s_storage = new("--storage-class")
    {
        Description = "Give the source's storage class OLD the settings of the target's NEW; may be repeated",
        HelpName = "OLD=NEW",
    };
    private static readonly Option<string[]> s_ingress = new("--ingress-class")
    {
        Description = "Give the source's ingress class OLD the controller of the target's NEW; may be repeated",
        HelpName = "OLD=NEW",
    };
    private static readonly Option<TimeSpan> s_webhookTimeout = ComponentFlags.Duration(
        "--webhook-timeout",
        TimeSpan.FromMinutes(2),
        "How long to wait for the pods of admission webhooks"
    );

    public static Command Create() =>
        s_target
            .AddTo(
                new Command(
                    "import",
                    "Copy workloads, CRDs, RBAC and Helm releases from another cluster, without volume data"
                )
                {
                    s_from,
                    s_fromContext,
                    s_dryRun,
                    s_namespaces,
                    s_exclude,
                    s_storage,
                    s_ingress,
                    s_webhookTimeout,
                    s_output,
                }
            )
            .Runs(RunAsync);

    private static async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        var (storage, ingress, namespaces) = (
            Mappings(parsed, s_storage),
            Mappings(parsed, s_ingress),
            Values(parsed, s_namespaces)
        );
        if (namespaces.FirstOrDefault(name => NameRules.Dns1123Label(name).Count > 0) is { } invalid)
        {
            throw new UsageException($"--namespace \"{invalid}\" is not a valid namespace name");
        }

        var path = parsed.GetValue(s_from) is { Length: > 0 } given
            ? given
            : throw new UsageException("--from requires a path");
        var from = await new Target(path, parsed.GetValue(s_fromContext)).SignInAsync(cancellationToken);
        var to = await s_target.Locate(parsed).SignInAsync(cancellationToken);
        var options = new ImportOptions
        {
            Source = AddressOf(from),
            Target = AddressOf(to),
            OwnNamespace = from.Namespace,
            Namespaces = namespaces,
            Exclude = Values(parsed, s_exclude),
            StorageClasses = storage,
            IngressClasses = ingress,
            WebhookTimeout = parsed.GetValue(s_webhookTimeout),
        };
        using var source = Connect(from);
        using var target = Connect(to);
        var plan = await new ImportPlanner(new ApiReader(source), target, options).PlanAsync(cancellationToken);

        var format = parsed.GetRequiredValue(s_output);
        var text = new ImportText(format == "table" ? Console.Out : TextWriter.Null);
        text.WritePlan(plan.Report);
        var report = parsed.GetValue(s_dryRun)
            ? plan.Report
            : await plan.ApplyAsync(TimeProvider.System, text.WriteLine, cancellationToken);
        text.WriteResult(plan.Report, report);
        if (format != "table")
        {
            ScriptOutput.Write(report.ToJson(), format);
        }

        var hasFailures = report.Objects.Any(item => item.Action == ImportAction.Fail);
        if (hasFailures && !report.DryRun)
        {
            return CommandFailure.Report("some objects were not imported. Fix the causes and run the command again");
        }

        return hasFailures || report.Unread.Count > 0 ? ExitCode.Findings : ExitCode.Done;
    }

    private static ApiClient Connect(ApiClientOptions options) =>
        ApiClient.Create(options, NullLoggerFactory.Instance, TimeProvider.System, ProductVersion.UserAgent("import"));

    // Without the password that a URL can hold.
    private static string AddressOf(ApiClientOptions options) =>
        options
            .Servers[0]
            .GetComponents(UriComponents.SchemeAndServer | UriComponents.Path, UriFormat.UriEscaped)
            .TrimEnd('/');

    private static string[] Values(ParseResult parsed, Option<string[]> flag) =>
        [
            .. (parsed.GetValue(flag) ?? [])
                .SelectMany(value => value.Split(',', StringSplitOptions.TrimEntries))
                .Distinct(),
        ];

    private static Dictionary<string, string> Mappings(ParseResult parsed, Option<string[]> flag)
    {
        var mappings = new Dictionary<string, string>();
        foreach (var value in Values(parsed, flag))
        {
            if (
                value.Split('=') is not [{ Length: > 0 } old, { Length: > 0 } replacement]
                || !mappings.TryAdd(old, replacement)
            )
            {
                throw new UsageException($"{flag.Name} \"{value}\": expected OLD=NEW, once for each class");
            }
        }

        return mappings;
    }
}
