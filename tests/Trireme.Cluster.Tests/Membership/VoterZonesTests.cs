using Trireme.Cluster.Membership;

namespace Trireme.Cluster.Tests.Membership;

public sealed class VoterZonesTests
{
    // A letter is a server's zone, a capital one leads, '-' is a witness, '?' a server of zone c that does not answer.
    [Theory]
    [InlineData("aabAbc", "a1")]
    [InlineData("aabbc", null)]
    [InlineData("aabbc-", null)]
    [InlineData("aaabb?", null)]
    public void Of_six_servers_that_are_all_well_one_of_the_fullest_zone_is_too_many_and_never_the_leader(string voters, string? expected)
    {
        List<EtcdMember> members =
            [.. voters.Select((c, i) => new EtcdMember((ulong)i, $"{char.ToLowerInvariant(c)}{i}", [], false, c != '?') { Status = new EtcdMemberStatus(char.IsUpper(c), "", 0, 0) })];
        var zones = members.Where(m => m.Name[0] != '-').ToDictionary(m => m.Name, string? (m) => m.Name[..1].Replace('?', 'c'));

        Assert.Equal(expected, VoterZones.Surplus(members, zones)?.Name);
    }
}
