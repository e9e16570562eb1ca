using System.Net;
using Trireme.Client;
using Trireme.Import.Reading;
using Trireme.Import.Restoring.Holding;
using Trireme.Primitives;

namespace Trireme.Import.Restoring;

/// <summary>A planned restore. If it is interrupted, a new plan continues it.</summary>
/// <remarks>
/// 1. Fill the new volumes. 2. Hold the claims, and stop their pods. 3. Replace the claims, and write the objects.
/// 4. Remove the pods and revisions of the later release. 5. Check. 6. End the hold. Without data, only 3 is left.
/// </remarks>
public sealed class RestorePlan
{
    private static readonly TimeSpan s_retryInterval = TimeSpan.FromSeconds(3);

    private readonly IApiClient _client;
    private readonly ImportPlan _objects;
    private readonly RestoreWriter _writer;
    private readonly List<ImportItem> _items;
    private readonly List<ClaimStep> _claims;
    private readonly List<NamespaceRestore> _spaces;
    private readonly TimeSpan _timeout;

    internal RestorePlan(
        IApiClient client,
        ImportPlan objects,
        RestoreWriter writer,
        List<ImportItem> items,
        List<NamespaceSurvey> surveys,
        TimeSpan timeout
    )
    {
        (_client, _objects, _writer, _items, _timeout) = (client, objects, writer, items, timeout);
        _claims = [.. surveys.SelectMany(survey => survey.Claims)];
        _spaces = surveys.ConvertAll(survey => new NamespaceRestore(new(client), survey));
    }

    public ImportReport Report => _objects.Report;

    /// <summary>One line for each claim that gets data.</summary>
    public IReadOnlyList<string> Volumes => _claims.ConvertAll(claim => claim.Description);

    public required RestoreEffects Effects { get; init; }

    /// <summary>With any of them, the plan cannot be applied.</summary>
    public required IReadOnlyList<string> Problems { get; init; }

    /// <summary>What is held back now, and how to end that. It is current also after <see cref="ApplyAsync"/> has thrown.</summary>
    public IReadOnlyList<string> Holds => [.. _spaces.Select(space => space.Notice).OfType<string>()];

    /// <summary>If a claim or an overwritten object fails, the hold stays, and nothing starts on the restored data.</summary>
    /// <exception cref="ConfigurationException">Something does not stop in time, or the check fails.</exception>
    public async Task<ImportReport> ApplyAsync(
        TimeProvider time,
        Action<string> progress,
        CancellationToken cancellationToken
    )
    {
        ArgumentOutOfRangeException.ThrowIfNotEqual(Problems.Count, 0);
        if (_claims.Count == 0)
        {
            await WriteAsync(_ => true, _ => true, time, progress, cancellationToken);
            return Result();
        }

        if (!await AreClaimsAsPlannedAsync(cancellationToken))
        {
            return Abandon(_ => true);
        }

        var waiter = new Waiter(time, _timeout);
        await FillAsync(waiter, time, progress, cancellationToken);

        // A claim that was recreated meanwhile may have taken the new volume, and a pod may have changed it.
        if (!await AreClaimsAsPlannedAsync(cancellationToken))
        {
            return Abandon(_ => true);
        }

        progress("Stopping the pods that use the claims");
        await ForEachNamespaceAsync(space => space.StopAsync(waiter, time.GetUtcNow(), cancellationToken));

        progress("Writing the claims and objects");
        foreach (var claim in _claims)
        {
            await waiter.UntilAsync(() => claim.ClearAsync(_client, cancellationToken), cancellationToken);
        }

        await WriteAsync(item => !IsPod(item), IsNeededForStart, time, progress, cancellationToken);
        if (_items.Exists(item => item.Action == ImportAction.Fail && IsNeededForStart(item)))
        {
            return Abandon(IsPod);
        }

        progress("Checking that only the saved release can start");
        if (!await CheckAsync(waiter, time, cancellationToken))
        {
            return Abandon(IsPod);
        }

        progress("Starting the workloads");
        await ForEachNamespaceAsync(space => space.StartAsync(cancellationToken));

        // The hold would have refused a pod. What a webhook has failed may have waited for these workloads.
        var isRetried = _items.Exists(IsWaitingForWebhook);
        await WriteAsync(item => isRetried || IsPod(item), _ => true, time, progress, cancellationToken);
        return Result();
    }

    private static bool IsPod(ImportItem item) => item.Kind == "Pod";

    private static bool IsWaitingForWebhook(ImportItem item) => item.Error >= HttpStatusCode.InternalServerError;

    // A missing object keeps its pods waiting. One that was not overwritten would run the later release.
    private static bool IsNeededForStart(ImportItem item) => item.IsClaim || (item.Former is not null && !IsPod(item));

    private async Task ForEachNamespaceAsync(Func<NamespaceRestore, Task> step)
    {
        foreach (var space in _spaces)
        {
            await step(space);
        }
    }

    private async Task<bool> AreClaimsAsPlannedAsync(CancellationToken cancellationToken)
    {
        foreach (var claim in _claims)
        {
            await claim.FailIfTakenAsync(_client, cancellationToken);
        }

        return !HasFailedClaim();
    }

    private bool HasFailedClaim() => _claims.Exists(claim => claim.Item.Action == ImportAction.Fail);

    private async Task FillAsync(
        Waiter waiter,
        TimeProvider time,
        Action<string> progress,
        CancellationToken cancellationToken
    )
    {
        await ForEachNamespaceAsync(space => space.ReserveAsync(waiter, time.GetUtcNow(), cancellationToken));
        foreach (var claim in _claims)
        {
            progress($"Restoring the volume of {claim.Item.Namespace}/{claim.Item.Name}");
            try
            {
                await claim.ProvideAsync(cancellationToken);
            }
            catch (ExpectedException) when (claim == _claims[0])
            {
                // There is no restored data to protect yet.
                await ForEachNamespaceAsync(space => space.UnreserveAsync(cancellationToken));
                throw;
            }
        }
    }

    private async Task WriteAsync(
        Func<ImportItem, bool> isIncluded,
        Func<ImportItem, bool> isAwaited,
        TimeProvider time,
        Action<string> progress,
        CancellationToken cancellationToken
    )
    {
        var start = time.GetTimestamp();
        while (true)
        {
            await _objects.WriteAsync(isIncluded, time, progress, cancellationToken);
            await _writer.HandOverAsync(cancellationToken);

            // The pods of a webhook may be among the objects that were just restored.
            var waiting = _items.Find(item => IsWaitingForWebhook(item) && isAwaited(item));
            if (waiting is null || time.GetElapsedTime(start) > _timeout)
            {
                return;
            }

            progress($"Will retry {waiting.Kind} {waiting.Name}. {waiting.Reason}");
            await Task.Delay(s_retryInterval, time, cancellationToken);
        }
    }

    private async Task<bool> CheckAsync(Waiter waiter, TimeProvider time, CancellationToken cancellationToken)
    {
        await ForEachNamespaceAsync(space => space.RestartAsync(waiter, cancellationToken));
        await ForEachNamespaceAsync(space => space.StopLatecomersAsync(waiter, time.GetUtcNow(), cancellationToken));
        foreach (var claim in _claims)
        {
            await claim.ConfirmAsync(_client, cancellationToken);
        }

        await ForEachNamespaceAsync(space => space.CheckToolsAsync(cancellationToken));
        return !await UndoneWrites.FailAsync(new(_client), _items, cancellationToken) && !HasFailedClaim();
    }

    private ImportReport Abandon(Func<ImportItem, bool> isUnwritten)
    {
        foreach (var item in _items.Where(item => item.IsWritten && isUnwritten(item)))
        {
            item.Decide(ImportAction.Fail, "Not written, because the restore has stopped at another error");
        }

        return Result();
    }

    // A retry finds unchanged what the first pass has written.
    private ImportReport Result()
    {
        var result = _objects.Result;
        return result with { Objects = [.. result.Objects.Zip(Report.Objects, Settle)] };

        static ReportedObject Settle(ReportedObject last, ReportedObject planned) =>
            last.Action == ImportAction.Unchanged && planned.Action is ImportAction.Create or ImportAction.Update
                ? last with
                {
                    Action = planned.Action,
                }
                : last;
    }
}
