using System.Net;
using Trireme.Client;
using Trireme.Import.Reading;
using Trireme.Primitives;

namespace Trireme.Import.Restoring;

/// <summary>A planned restore. If it is interrupted, a new plan continues it.</summary>
public sealed class RestorePlan
{
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan s_retryInterval = TimeSpan.FromSeconds(3);

    private readonly IApiClient _client;
    private readonly ImportPlan _objects;
    private readonly RestoreWriter _writer;
    private readonly List<ImportItem> _items;
    private readonly List<ClaimStep> _claims;
    private readonly TimeSpan _timeout;

    internal RestorePlan(
        IApiClient client,
        ImportPlan objects,
        RestoreWriter writer,
        List<ImportItem> items,
        List<ClaimStep> claims,
        TimeSpan timeout
    ) => (_client, _objects, _writer, _items, _claims, _timeout) = (client, objects, writer, items, claims, timeout);

    public ImportReport Report => _objects.Report;

    /// <summary>One line for each claim that gets data.</summary>
    public IReadOnlyList<string> Volumes => _claims.ConvertAll(claim => claim.Description);

    /// <summary>With any of them, the plan cannot be applied.</summary>
    public required IReadOnlyList<string> Problems { get; init; }

    /// <summary>Provides the volumes, and only then deletes replaced claims and writes objects.</summary>
    public async Task<ImportReport> ApplyAsync(
        TimeProvider time,
        Action<string> progress,
        CancellationToken cancellationToken
    )
    {
        ArgumentOutOfRangeException.ThrowIfNotEqual(Problems.Count, 0);
        foreach (var claim in _claims)
        {
            progress($"Restoring the volume of {claim.Item.Namespace}/{claim.Item.Name}");
            await claim.ProvideAsync(cancellationToken);
        }

        await ClearClaimsAsync(time, progress, cancellationToken);
        var start = time.GetTimestamp();
        while (true)
        {
            var report = await _objects.ApplyAsync(time, progress, cancellationToken);
            await _writer.HandOverAsync(cancellationToken);

            // The pods of a webhook may be among the objects that were just restored.
            var waiting = _items.Find(item => item.Error >= HttpStatusCode.InternalServerError);
            if (waiting is null || time.GetElapsedTime(start) > _timeout)
            {
                await ConfirmClaimsAsync(time, cancellationToken);
                return report with { Objects = [.. report.Objects.Zip(Report.Objects, Settle)] };
            }

            progress($"Will retry {waiting.Kind} {waiting.Name}. {waiting.Reason}");
            await Task.Delay(s_retryInterval, time, cancellationToken);
        }
    }

    // A retry finds unchanged what the first pass has written.
    private ReportedObject Settle(ReportedObject last, ReportedObject planned)
    {
        var item = _items.Find(item =>
            (item.Resource.Kind, item.Source.Metadata.Namespace, item.Name) == (last.Kind, last.Namespace, last.Name)
        );
        var wasWritten =
            last.Action == ImportAction.Unchanged && planned.Action is ImportAction.Create or ImportAction.Update;
        return item switch
        {
            { Action: ImportAction.Fail } => ReportedObject.Of(item),
            _ when wasWritten => last with { Action = planned.Action },
            _ => last,
        };
    }

    private async Task ConfirmClaimsAsync(TimeProvider time, CancellationToken cancellationToken)
    {
        var start = time.GetTimestamp();
        foreach (var claim in _claims)
        {
            while (!await claim.TryConfirmAsync(_client, time.GetElapsedTime(start) > _timeout, cancellationToken))
            {
                await Task.Delay(s_pollInterval, time, cancellationToken);
            }
        }
    }

    private async Task ClearClaimsAsync(TimeProvider time, Action<string> progress, CancellationToken cancellationToken)
    {
        var (start, remaining) = (time.GetTimestamp(), _claims.FindAll(claim => claim.ReplacedUid is not null));
        remaining.ForEach(claim => progress($"Deleting the claim {claim.Item.Name} and its pods"));
        while (remaining.Count > 0)
        {
            if (time.GetElapsedTime(start) > _timeout)
            {
                throw new ConfigurationException(
                    $"The claim {remaining[0].Item.Name} is still in use: run this again when its pods have stopped"
                );
            }

            foreach (var claim in remaining.ToList())
            {
                try
                {
                    if (await claim.TryClearAsync(_client, cancellationToken))
                    {
                        remaining.Remove(claim);
                    }
                }
                catch (ApiException error) when (error.IsConflict || error.IsNotFound)
                {
                    // It is gone, or a new object has its name. The next look shows which.
                }
            }

            await Task.Delay(s_pollInterval, time, cancellationToken);
        }
    }
}
