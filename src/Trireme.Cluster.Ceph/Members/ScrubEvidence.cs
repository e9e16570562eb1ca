using System.Text.Json;

namespace Trireme.Cluster.Members;

internal enum ScrubVerdict
{
    /// <summary>The last scrub did not read the data, or its result is gone.</summary>
    NeedsDeepScrub,
    Repairable,

    /// <summary>No copy is known to be good. Ceph's repair would choose one anyway, and overwrite the others.</summary>
    Ambiguous,
}

/// <summary>Judges the output of <c>rados list-inconsistent-obj</c>.</summary>
internal static class ScrubEvidence
{
    // Ceph prints these for each copy, so they can be compared among those that have no error of their own.
    private static readonly string[] s_comparable = ["size", "data_digest", "omap_digest"];

    public static ScrubVerdict Judge(JsonElement listing) =>
        CephMaps.Items(listing, "inconsistents").Select(JudgeObject).ToList() switch
        {
            [] => ScrubVerdict.NeedsDeepScrub,
            var all when all.Contains(ScrubVerdict.Ambiguous) => ScrubVerdict.Ambiguous,
            var all when all.Contains(ScrubVerdict.NeedsDeepScrub) => ScrubVerdict.NeedsDeepScrub,
            _ => ScrubVerdict.Repairable,
        };

    private static ScrubVerdict JudgeObject(JsonElement damaged)
    {
        var copies = CephMaps.Items(damaged, "shards");
        var good = Array.FindAll(copies, copy => CephMaps.Items(copy, "errors").Length == 0);
        var differsOtherwise = CephMaps
            .Items(damaged, "errors")
            .Any(error => !s_comparable.Any(field => error.ValueEquals($"{field}_mismatch")));
        if (good.Length == 0 || good.Length == copies.Length || differsOtherwise)
        {
            return ScrubVerdict.Ambiguous;
        }

        if (!good.All(copy => s_comparable.All(field => copy.TryGetProperty(field, out _))))
        {
            return ScrubVerdict.NeedsDeepScrub;
        }

        var agree = s_comparable.All(field => good.DistinctBy(copy => $"{copy.GetProperty(field)}").Count() == 1);
        return agree ? ScrubVerdict.Repairable : ScrubVerdict.Ambiguous;
    }
}
