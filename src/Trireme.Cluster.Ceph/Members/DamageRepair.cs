using Trireme.Ceph;
using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Members;

/// <summary>Has Ceph repair what a scrub found, if the errors show which copies are bad.</summary>
internal sealed class DamageRepair(CephClient ceph, StorageGate gate, TimeProvider time)
{
    private const int MaxGroupsPerRound = 4;

    // Each request reads a whole placement group, and one that did not help will not help a minute later.
    private static readonly TimeSpan s_retryInterval = TimeSpan.FromHours(1);

    // Listing a group's damage starts a process, and a pause or a deep scrub can last for hours.
    private static readonly TimeSpan s_judgeInterval = TimeSpan.FromSeconds(20);

    private readonly Dictionary<string, Repair> _repairs = [];

    /// <summary>Advances the repairs, and returns the one that most needs attention; null without damage.</summary>
    public async Task<Repair?> RoundAsync(
        CephMaps maps,
        IEnumerable<string> failingChecks,
        CancellationToken cancellationToken
    )
    {
        var groups = failingChecks.Contains("PG_DAMAGED")
            ? await PlacementGroup.ListAsync(ceph, cancellationToken)
            : [];
        var damaged = Array.FindAll(groups, group => group.States.Contains("inconsistent"));
        foreach (var repaired in _repairs.Keys.Except(damaged.Select(group => group.Id)).ToList())
        {
            _repairs.Remove(repaired);
        }

        var due = damaged
            .Where(group => group.IsClean && !group.States.Contains("scrubbing") && IsDue(RepairOf(group)))
            .OrderBy(group => RepairOf(group).JudgedAt);
        foreach (var group in due.Take(MaxGroupsPerRound))
        {
            _repairs[group.Id] = await AdvanceAsync(group, maps, cancellationToken);
        }

        return damaged.Select(RepairOf).MinBy(repair => repair.Stage);
    }

    private Repair RepairOf(PlacementGroup group) =>
        _repairs.GetValueOrDefault(group.Id) ?? new(group.Id, RepairStage.Examining);

    private bool IsDue(Repair repair) =>
        HasPassed(
            repair.JudgedAt,
            repair.Stage is RepairStage.Requested or RepairStage.Ambiguous ? s_retryInterval : s_judgeInterval
        );

    private bool HasPassed(long? since, TimeSpan interval) =>
        since is not { } timestamp || time.GetElapsedTime(timestamp) >= interval;

    private async Task<Repair> AdvanceAsync(PlacementGroup group, CephMaps maps, CancellationToken cancellationToken)
    {
        var repair = RepairOf(group) with { JudgedAt = time.GetTimestamp(), Refusal = null };

        // Also if the next steps fail, so that they are not repeated in every round.
        _repairs[group.Id] = repair with { Stage = RepairStage.Examining };
        switch (await JudgeAsync(group, cancellationToken))
        {
            case ScrubVerdict.Repairable:
                var refusal = await gate(
                    maps.Osds.FirstOrDefault(osd => osd.Id == group.Acting[0])?.Host ?? "",
                    $"a scrub found bad copies in placement group {group.Id}, and the others agree",
                    isAutomatic: true,
                    token => ceph.RunAsync(new("pg repair") { ["pgid"] = group.Id }, token),
                    cancellationToken
                );
                return repair with
                {
                    Stage = refusal is null ? RepairStage.Requested : RepairStage.Waiting,
                    Refusal = refusal,
                };
            case ScrubVerdict.NeedsDeepScrub when HasPassed(repair.ScrubbedAt, s_retryInterval):
                await ceph.RunAsync(new("pg deep-scrub") { ["pgid"] = group.Id }, cancellationToken);
                return repair with { Stage = RepairStage.Examining, ScrubbedAt = time.GetTimestamp() };
            case ScrubVerdict.NeedsDeepScrub:
                return repair with { Stage = RepairStage.Examining };
            default:
                return repair with { Stage = RepairStage.Ambiguous };
        }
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
