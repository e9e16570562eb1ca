using System.CommandLine;
using System.Text.Json;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Api.Timeline;
using Trireme.Audit.Timeline;
using Trireme.Client;
using Trireme.Cluster;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Reporting;
using Trireme.Output;

namespace Trireme.Commands.Diagnostics;

/// <summary><c>trireme why</c>. It reads the API servers' caches, so it works without a quorum.</summary>
internal sealed class WhyCommand
{
    private const int DefaultEntries = 30;

    private readonly TargetFlags _target = new();
    private readonly Option<string> _output = LabOptions.Output();
    private readonly Argument<string?> _workload = new("workload")
    {
        Description = "NAME, NAMESPACE/NAME or KIND/NAME; the whole cluster by default",
        Arity = ArgumentArity.ZeroOrOne,
    };
    private readonly Option<string?> _namespace = new("--namespace", "-n")
    {
        Description = "Namespace to look in; all by default",
        HelpName = "NAME",
    };
    private readonly Option<string?> _since = new("--since")
    {
        Description = "Show every entry since a time such as 2026-01-02T15:04:05Z, or a duration ago such as 2h or 7d",
        HelpName = "TIME",
    };

    public static Command Create()
    {
        var why = new WhyCommand();
        var command = new Command("why", "Show a timeline of outages, changes and automatic actions")
        {
            why._workload,
            why._namespace,
            why._since,
            why._output,
        };
        return why._target.AddTo(command).Runs(why.RunAsync);
    }

    private static async Task<IEnumerable<TimelineSubject>> ListAsync<T>(
        ApiClient client,
        string? space,
        CancellationToken cancellationToken
    )
        where T : class, IKubernetesObject<T>
    {
        var list = await client.ListAsync<T>(space, new ListOptions { ResourceVersion = "0" }, cancellationToken);
        return list.Items.Select(item => new TimelineSubject(
            T.Resource.Kind,
            item.Metadata.Namespace ?? "",
            item.Metadata.Name ?? ""
        ));
    }

    private static async Task<IReadOnlyList<Prediction>> ForecastAsync(
        ApiClient client,
        TimelineSubject workload,
        List<string> warnings,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return await Forecasts.ReadAsync(client, workload, MachineClock.Time, cancellationToken);
        }
        catch (Exception error) when (error is ApiException or ApiUnavailableException)
        {
            // The timeline is still worth showing.
            warnings.Add($"There is no forecast: {error.Message}");
            return [];
        }
    }

    private static TimelineEntry EntryOf(ActionRecord action) =>
        new(
            action.Time,
            action.Automatic ? TimelineEntry.Action : TimelineEntry.Change,
            TimelineSubject.Cluster,
            action.Action,
            $"{action.Target} ({action.Cause}), by {action.Machine}: {action.Message}"
        );

    private async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        var time = MachineClock.Time;
        var space = parsed.GetValue(_namespace);
        if (
            space is not null
            && (space.Length == 0 || !space.All(c => char.IsAsciiLetterLower(c) || char.IsAsciiDigit(c) || c == '-'))
        )
        {
            throw new UsageException("--namespace must consist of lowercase letters, digits and hyphens");
        }

        var name = parsed.GetValue(_workload) is { } text ? WorkloadName.Parse(text, space) : null;
        DateTimeOffset? since = parsed.GetValue(_since) is { } start
            ? LogsCommand.ParseSince(start, time.GetUtcNow())
            : null;
        if (since > time.GetUtcNow())
        {
            throw new UsageException("--since must not be in the future");
        }

        var target = _target.Locate(parsed);
        var options = await target.SignInAsync(cancellationToken) with { RequestTimeout = TimeSpan.FromSeconds(10) };
        using var client = ApiClient.Create(
            options,
            NullLoggerFactory.Instance,
            TimeProvider.System,
            ProductVersion.UserAgent("why")
        );
        var map = await client.FindCachedAsync<ConfigMap>(
            TimelineRecord.Namespace,
            TimelineRecord.Name,
            cancellationToken
        )
            ?? throw new PhaseException(
                "This cluster has no timeline: it needs a leading controller manager newer than Trireme 0.3.0"
            );
        var record = TimelineRecord.Of(map)
            ?? throw new PhaseException(
                $"The timeline in ConfigMap {TimelineRecord.Name} is damaged: recording starts again with the next entry"
            );
        var lease = await client.FindCachedAsync<Lease>(
            TimelineRecord.Namespace,
            TimelineReport.RecorderLease,
            cancellationToken
        );
        if (space is not null && name is null && !record.Entries.Any(entry => entry.Subject.Namespace == space))
        {
            // A misspelled namespace must not look healthy.
            _ = await client.FindCachedAsync<Namespace>(null, space, cancellationToken)
                ?? throw new PhaseException($"Namespace {space} does not exist");
        }

        var workload = name?.Resolve([
            .. record.Entries.Select(entry => entry.Subject),
            .. await ListAsync<Deployment>(client, space, cancellationToken),
            .. await ListAsync<StatefulSet>(client, space, cancellationToken),
            .. await ListAsync<DaemonSet>(client, space, cancellationToken),
        ]);

        List<string> warnings = [];
        var journal = await new ClusterStatusReader(client, target.Directory, time).AutomationAsync(
            warnings,
            cancellationToken
        );
        var entries = record
            .Entries.Where(entry =>
                space is null || entry.Subject.Namespace == space || entry.Subject.Namespace.Length == 0
            )
            .Concat(journal?.Recent.Select(EntryOf) ?? []);
        var report = TimelineReport.Of(
            record with
            {
                Entries = [.. entries],
            },
            lease,
            time.GetUtcNow(),
            since,
            workload
        );
        var forecast = workload is null ? [] : await ForecastAsync(client, workload, warnings, cancellationToken);
        report = report with { Warnings = [.. report.Warnings, .. warnings], Forecast = forecast };
        if (parsed.GetValue(_output) == "json")
        {
            Console.WriteLine(JsonSerializer.Serialize(report, TimelineReportJson.Default.TimelineReport));
        }
        else
        {
            TimelineText.Write(Console.Out, since is null ? report.Shorten(DefaultEntries) : report);
        }

        return ExitCode.Done;
    }
}
