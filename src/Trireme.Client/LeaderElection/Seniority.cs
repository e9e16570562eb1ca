using Trireme.Api.Models;
using Trireme.Api.Models.Coordination.V1;

namespace Trireme.Client.LeaderElection;

/// <summary>How candidates of different versions agree that the oldest leads: the rule of KEP-4355, by two annotations of the Lease and without a coordinator.</summary>
/// <remarks>Nobody is deposed: a leader is asked to go, ends its work and releases the Lease. A holder that knows nothing of this is not asked.</remarks>
internal static class Seniority
{
    private const string HolderVersion = "trireme.dev/holder-version";
    private const string Preferred = "trireme.dev/preferred-holder";

    /// <summary>Who has asked for the Lease; null when nobody has.</summary>
    public static string? PreferredHolder(Lease? lease) => lease?.Metadata.Annotations?.GetValueOrDefault(Preferred);

    /// <summary>Notes the version of who takes a Lease, with his name: another program that takes it later leaves the note as it is.</summary>
    public static void Take(Lease lease, LeaderElectionOptions candidate)
    {
        (lease.Metadata.Annotations ??= [])[HolderVersion] = $"{candidate.Version} {candidate.Identity}";
        lease.Metadata.Annotations.Remove(Preferred);
    }

    /// <summary>The Lease with a candidate's wish for it; null unless its holder is newer and nobody has asked yet.</summary>
    public static Lease? Ask(Lease lease, LeaderElectionOptions candidate)
    {
        if (PreferredHolder(lease) is not null || lease.Metadata.Annotations?.GetValueOrDefault(HolderVersion)?.Split(' ', 2) is not [var text, var holder]
            || holder != lease.Spec?.HolderIdentity || !Version.TryParse(text, out var version) || version <= candidate.Version)
        {
            return null;
        }

        var asked = lease.Clone();
        asked.Metadata.Annotations![Preferred] = candidate.Identity;
        return asked;
    }
}
