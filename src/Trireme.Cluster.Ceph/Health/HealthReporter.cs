using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Ceph;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Members;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Cluster.Health;

/// <summary>Publishes Ceph's health in the API, so that its readers need no Ceph key.</summary>
public sealed class HealthReporter(
    IApiClient client,
    CephClient ceph,
    IEventRecorder events,
    TimeProvider time,
    ILogger logger
)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan s_scanInterval = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_publishInterval = StorageReport.MaxAge / 4;

    private readonly VolumeScan _scan = new(client, ceph);
    private readonly SpaceForecast _forecast = new(time);
    private readonly ChangeGate _changes = new(s_publishInterval, time);
    private readonly ObjectWatch<ConfigMap> _settings = new(
        StorageRecords.Namespace,
        ReplicatedStorage.SettingsConfigMap,
        time,
        logger
    );
    private long? _scannedAt;
    private string? _scanError;
    private DateTimeOffset _publishedTime;

    /// <summary>Short, because the previous report stays visible while Ceph is silent.</summary>
    internal TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>Reports until cancelled. Run it on one server at a time.</summary>
    public static Task RunAsync(
        IApiClient client,
        CephClient ceph,
        TimeProvider time,
        ILogger logger,
        CancellationToken cancellationToken
    )
    {
        var events = new EventRecorder(client, "storage-agent", null, logger, time);
        var reporter = new HealthReporter(client, ceph, events, time, logger);
        return Loops.RunTogetherAsync(cancellationToken, events.RunAsync, reporter.WatchAsync, reporter.RepeatAsync);
    }

    /// <summary>While it runs, Ceph is read in full only after a change, or to renew the report.</summary>
    internal Task WatchAsync(CancellationToken cancellationToken) => _settings.RunAsync(client, cancellationToken);

    internal async Task ReportAsync(CancellationToken cancellationToken)
    {
        var settings = _settings.Current;
        var stamp = settings is null ? null : await CephStamp.ReadAsync(ceph, time, cancellationToken);
        var isDue = (time.GetUtcNow() - _publishedTime).Duration() >= s_publishInterval;
        if (_changes.IsUnchanged(stamp, settings) && !isDue)
        {
            return;
        }

        // The monitors lag the manager, so a stamp would show the progress of a recovery late.
        if (await PublishAsync(cancellationToken) is { State: StorageState.Healthy })
        {
            _changes.Settle();
        }
    }

    private async Task<StorageReport> PublishAsync(CancellationToken cancellationToken)
    {
        var settings = await _settings.FindAsync(client, cancellationToken);
        var stored = await StorageHealth.FindAsync(client, cancellationToken);
        var previous = StorageReport.Of(stored, time.GetUtcNow());
        if (previous.Time != _publishedTime)
        {
            // etcd may have been restored, which outdates the list of orphans.
            _scannedAt = null;
        }

        var isReleased = SpaceReserve.IsReleased(settings, time.GetUtcNow());
        var report = await ObserveAsync(previous, isReleased, cancellationToken);
        var isReadable = report is { Error: null, CopySets.Count: > 0 } && report.CopySets.All(set => set.Active);
        if (isReadable && (_scannedAt is not { } last || time.GetElapsedTime(last) >= s_scanInterval))
        {
            _scanError = await TryAsync(_scan.RunAsync, cancellationToken);
            _scannedAt = time.GetTimestamp();
            report = await ObserveAsync(report, isReleased, cancellationToken);
        }

        report = _forecast.AddTo(report, previous);
        if (report.Error is null && StorageRecords.SideGapOf(settings) is { } gap)
        {
            report = report with
            {
                Problems = [.. report.Problems, $"a broken link between the sides would stop volumes, because {gap}"],
            };
        }

        report = report with { Orphans = _scan.Orphans, Warnings = [.. WarningsOf(report, isReleased)] };
        var map = stored
            ?? new ConfigMap
            {
                Metadata = new() { Namespace = StorageRecords.Namespace, Name = ReplicatedStorage.StatusConfigMap },
            };
        var isUnchanged = Essentials(report) == Essentials(previous) && previous.Time == _publishedTime;
        if (isUnchanged && (report.Time - previous.Time).Duration() < s_publishInterval)
        {
            return report;
        }

        (map.Data ??= [])[StorageReport.Key] = report.ToJson();
        map = await (
            stored is null ? client.CreateAsync(map, cancellationToken) : client.UpdateAsync(map, cancellationToken)
        );
        _publishedTime = report.Time;
        if (report.State != previous.State)
        {
            var type = report.State == StorageState.Healthy ? "Normal" : "Warning";
            events.Event(map, type, $"Storage{report.State}", $"Replicated storage is {report.Summary}");
        }

        if (SpaceWarning(report.Usage) is { } warning && warning != SpaceWarning(previous.Usage))
        {
            events.Event(map, "Warning", "StorageFilling", $"Replicated storage: {warning}");
        }

        return report;
    }

    // Byte counts change with every write, and are not worth a write to etcd.
    private static string Essentials(StorageReport report) =>
        (
            report with
            {
                Time = default,
                Usage = report.Usage is { } usage ? usage with { UsedBytes = 0, AvailableBytes = 0 } : null,
                Disks = [.. report.Disks.Select(disk => disk with { UsedBytes = 0 })],
            }
        ).ToJson();

    private static string? SpaceWarning(StorageUsage? usage) =>
        usage switch
        {
            { Full: true } => "a disk is full: add disks, or run 'trireme storage unblock' and free space",
            { Percent: >= StorageUsage.WarningPercent } => $"a disk is {usage.Percent}% full, and writes block at "
                + $"{usage.LimitPercent}%: add disks, or delete claims or snapshots",
            { FillsSoon: true } => "at its current growth, writes block within a week: add disks, or delete data",
            _ => null,
        };

    private IEnumerable<string> WarningsOf(StorageReport report, bool isReleased)
    {
        var orphans = _scan.Orphans.Count;
        string?[] own =
        [
            SpaceWarning(report.Usage),
            isReleased ? "the space reserve is released" : null,
            orphans > 0 ? $"orphaned volumes: {orphans}; see 'trireme storage orphans list'" : null,
            _scanError is null ? null : $"the list of orphans may be incomplete: {_scanError}",
        ];
        return own.OfType<string>().Concat(_scan.Warnings).Concat(report.Warnings);
    }

    private async Task RepeatAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                await ReportAsync(cancellationToken);
            }
            catch (Exception error) when (ExpectedFailure.Is(error))
            {
                logger.LogWarning("Failed to publish the storage health: {Error}", error.Message);
            }

            await Polling.NextAsync(s_interval, time, cancellationToken);
        }
    }

    private async Task<StorageReport> ObserveAsync(
        StorageReport previous,
        bool isReleased,
        CancellationToken cancellationToken
    )
    {
        StorageReport? report = null;
        var failure = await TryAsync(
            async stop =>
            {
                await SpaceReserve.ApplyAsync(ceph, isReleased, stop);
                report = (await CephState.ReadAsync(ceph, stop)).ToReport(time.GetUtcNow());
            },
            cancellationToken
        );
        return report ?? previous with { Time = time.GetUtcNow(), Error = failure, Warnings = [], Problems = [] };
    }

    /// <returns>Why it failed, or null.</returns>
    private async Task<string?> TryAsync(Func<CancellationToken, Task> call, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(Timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            await call(either.Token);
            return null;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return "Ceph's monitors or manager did not answer in time";
        }
        catch (Exception error) when (error is KeyNotFoundException or InvalidOperationException or FormatException)
        {
            logger.LogWarning(error, "Failed to read Ceph's answer");
            return "Ceph's answer has an unexpected format";
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            return error.Message;
        }
    }
}
