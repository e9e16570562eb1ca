using Trireme.Ceph;
using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Members;

/// <summary>Has Ceph repair what a scrub found, if the errors show which copies are bad.</summary>
internal sealed class DamageRepair(CephClient ceph, StorageGate gate, TimeProvider time)
{
    private const int MaxGroupsPerRound = 4;

    private static readonly TimeSpan s_checkInterval = TimeSpan.FromSeconds(20);

    // Each request reads a whole placement group, and one that did not help will not help a minute later.
    private static readonly TimeSpan s_retryInterval = TimeSpan.FromHours(1);

    private readonly Dictionary<(string Group, ScrubVerdict Verdict), long> _handled = [];
    private long? _checkedAt;
    private string? _waiting;

    /// <returns>The state of the repair; null without damage.</returns>
    public async Task<string?> RoundAsync(CephMaps maps, CancellationToken cancellationToken)
    {
        if (_checkedAt is { } last && time.GetElapsedTime(last) < s_checkInterval)
        {
            return _waiting;
        }

        (_checkedAt, _waiting) = (time.GetTimestamp(), null);
        if (!CephMaps.FailingChecks(await ceph.QueryAsync(new("health"), cancellationToken)).Contains("PG_DAMAGED"))
        {
            _handled.Clear();
            return null;
        }

        var groups = await PlacementGroup.ListAsync(ceph, cancellationToken);
        var damaged = Array.FindAll(groups, group => group.States.Contains("inconsistent"));
        foreach (var (key, handledAt) in _handled)
        {
            if (time.GetElapsedTime(handledAt) >= s_retryInterval || !damaged.Any(group => group.Id == key.Group))
            {
                _handled.Remove(key);
            }
        }

        var due = damaged
            .Where(group => group.IsClean && !group.States.Contains("scrubbing"))
            .Where(group => !IsHandled(group, ScrubVerdict.Repairable) && !IsHandled(group, ScrubVerdict.Ambiguous))
            .OrderBy(group => IsHandled(group, ScrubVerdict.NeedsDeepScrub));
        foreach (var group in due.Take(MaxGroupsPerRound))
        {
            _waiting = await AdvanceAsync(group, maps, cancellationToken) ?? _waiting;
        }

        return _waiting ??= damaged
            .OrderBy(group => IsHandled(group, ScrubVerdict.Repairable))
            .Select(Describe)
            .FirstOrDefault();
    }

    private string Describe(PlacementGroup group) =>
        IsHandled(group, ScrubVerdict.Repairable)
            ? $"Placement group {group.Id} is damaged, and its repair was requested"
            : $"Placement group {group.Id} is damaged, and no copy is known to be good";

    private bool IsHandled(PlacementGroup group, ScrubVerdict verdict) => _handled.ContainsKey((group.Id, verdict));

    private async Task<string?> AdvanceAsync(PlacementGroup group, CephMaps maps, CancellationToken cancellationToken)
    {
        var verdict = await JudgeAsync(group, cancellationToken);
        if (verdict == ScrubVerdict.Repairable)
        {
            var refusal = await gate(
                maps.Osds.FirstOrDefault(osd => osd.Id == group.Acting[0])?.Host ?? "",
                $"a scrub found bad copies in placement group {group.Id}, and the others agree",
                isAutomatic: true,
                token => ceph.RunAsync(new("pg repair") { ["pgid"] = group.Id }, token),
                cancellationToken
            );
            if (refusal is not null)
            {
                return $"Waiting to repair placement group {group.Id}: {refusal}";
            }
        }
        else if (verdict == ScrubVerdict.NeedsDeepScrub && !IsHandled(group, verdict))
        {
            await ceph.RunAsync(new("pg deep-scrub") { ["pgid"] = group.Id }, cancellationToken);
        }

        _handled.TryAdd((group.Id, verdict), time.GetTimestamp());
        return null;
    }

    private async Task<ScrubVerdict> JudgeAsync(PlacementGroup group, CancellationToken cancellationToken)
    {
        const string Command = "list-inconsistent-obj";

        // The program waits for an OSD that is down, and the leader has other work.
        using var timeout = new CancellationTokenSource(ceph.Timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            string[] arguments = [.. ceph.Credentials.Arguments, Command, group.Id, "--format", "json"];
            var listing = await CephPrograms.RunAsync("rados", arguments, either.Token);
            return ScrubEvidence.Judge(CephClient.Parse(listing, Command));
        }
        catch (PhaseException)
        {
            // Ceph forgets a scrub's details when an OSD of the group restarts.
            return ScrubVerdict.NeedsDeepScrub;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new PhaseException($"Ceph did not list the damage of placement group {group.Id} in time");
        }
    }
}
