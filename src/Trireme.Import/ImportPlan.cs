using System.Net;
using Trireme.Api;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Client;
using Trireme.Import.Planning;
using Trireme.Import.Reading;

namespace Trireme.Import;

/// <summary>A planned import. It has no access to the source.</summary>
public sealed class ImportPlan
{
    private const int Concurrency = 8;
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan s_definitionTimeout = TimeSpan.FromSeconds(15);

    private readonly List<ImportItem> _items;
    private readonly List<ImportItem> _pending;
    private readonly ApiReader _target;
    private readonly TargetWriter _writer;
    private readonly TimeSpan _webhookTimeout;

    internal ImportPlan(
        List<ImportItem> items,
        List<ImportItem> pending,
        List<UnreadResource> unread,
        ApiReader target,
        TargetWriter writer,
        ImportOptions options
    )
    {
        (_items, _pending, _target, _writer, _webhookTimeout) = (
            items,
            pending,
            target,
            writer,
            options.WebhookTimeout
        );
        Report = new(options.Source, options.Target, DryRun: true, items.ConvertAll(ReportedObject.Of), unread);
    }

    /// <summary>What <see cref="ApplyAsync"/> is expected to do.</summary>
    public ImportReport Report { get; }

    internal ImportReport Result => Report with { DryRun = false, Objects = _items.ConvertAll(ReportedObject.Of) };

    /// <summary>Writes to the target. A rejected object is reported and does not stop the others.</summary>
    /// <exception cref="ApiUnavailableException">The target stopped answering. Another run continues the import.</exception>
    public async Task<ImportReport> ApplyAsync(
        TimeProvider time,
        Action<string> progress,
        CancellationToken cancellationToken
    )
    {
        await WriteAsync(_ => true, time, progress, cancellationToken);
        return Result;
    }

    /// <summary>Writes some of the objects, in their order.</summary>
    internal async Task WriteAsync(
        Func<ImportItem, bool> isIncluded,
        TimeProvider time,
        Action<string> progress,
        CancellationToken cancellationToken
    )
    {
        foreach (var batch in WriteOrder.Batches(_pending.Where(isIncluded)))
        {
            var start = time.GetTimestamp();
            await ForEachAsync(
                batch,
                (item, stop) => WriteAsync(item, progress, limit => PauseAsync(time, start, limit, stop), stop),
                cancellationToken
            );
        }
    }

    /// <summary>Runs a step for each item, and records the target's rejections.</summary>
    internal static Task ForEachAsync(
        IEnumerable<ImportItem> items,
        Func<ImportItem, CancellationToken, Task> step,
        CancellationToken cancellationToken
    ) =>
        Parallel.ForEachAsync(
            items,
            new ParallelOptions { MaxDegreeOfParallelism = Concurrency, CancellationToken = cancellationToken },
            async (item, stop) =>
            {
                try
                {
                    await step(item, stop);
                }
                catch (ApiException e) when (e.Code != HttpStatusCode.Unauthorized)
                {
                    item.Decide(ImportAction.Fail, TargetWriter.Describe(item, e));
                    item.Error = e.Code;
                }
            }
        );

    /// <summary>Waits before another try. Returns false once the limit has passed.</summary>
    private static async Task<bool> PauseAsync(
        TimeProvider time,
        long start,
        TimeSpan limit,
        CancellationToken cancellationToken
    )
    {
        if (time.GetElapsedTime(start) >= limit)
        {
            return false;
        }

        await Task.Delay(s_pollInterval, time, cancellationToken);
        return true;
    }

    private async Task WriteAsync(
        ImportItem item,
        Action<string> progress,
        Func<TimeSpan, Task<bool>> pause,
        CancellationToken cancellationToken
    )
    {
        if (item.TargetUid is null && MissingPrerequisite(item) is { } missing)
        {
            item.Decide(
                ImportAction.Fail,
                $"It needs {missing.Resource.Kind} {missing.Name}, which is not in the target"
            );
            return;
        }

        var isNewWebhook =
            item.Action is not (ImportAction.Unchanged or ImportAction.Keep) && WebhookRules.CanBlockCluster(item);
        foreach (var (space, name) in isNewWebhook ? item.Backends : [])
        {
            progress($"Waiting for Service {space}/{name} before registering the webhook {item.Name}");
            while (!await IsReadyAsync(space, name, cancellationToken))
            {
                if (!await pause(_webhookTimeout))
                {
                    item.Decide(
                        ImportAction.Fail,
                        $"Not registered, and so NOT enforced: Service {space}/{name} has no ready pod. Run this again when it has"
                    );
                    return;
                }
            }
        }

        while (true)
        {
            try
            {
                await _writer.WriteAsync(item, cancellationToken);
                return;
            }
            catch (ApiException e) when (e.IsNotFound)
            {
                // Each API server needs a moment to serve a new definition.
                if (!await pause(s_definitionTimeout))
                {
                    throw;
                }
            }
        }
    }

    // A workload must not start without the policies that isolated it.
    private ImportItem? MissingPrerequisite(ImportItem item)
    {
        var policies = item.PodSpec is null
            ? []
            : _pending.Where(other =>
                other.Action == ImportAction.Fail && _writer.GuardsWorkloads(other) && other.Namespace == item.Namespace
            );
        return item.Owners.Concat(policies).FirstOrDefault(needed => needed.TargetUid is null);
    }

    private async Task<bool> IsReadyAsync(string space, string service, CancellationToken cancellationToken)
    {
        var slices = await _target.ListAsync(
            EndpointSlice.Resource,
            space,
            $"{WellKnownLabels.ServiceName}={service}",
            cancellationToken
        );
        return slices
            .SelectMany(slice => slice.Root.Objects("endpoints"))
            .Any(endpoint => endpoint.Find("conditions", "ready")?.AsBoolean() != false);
    }
}
