using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Ceph;
using Trireme.Cluster.Links;

namespace Trireme.Volumes.Tests.Links;

public sealed class MdsSessionsTests
{
    private static readonly List<MdsSession> s_sessions = MdsSession.ParseAll(
        """
        [{"id": 1, "reconnecting": true, "inst": "client.1 192.0.2.1:0/77"},
         {"id": 2, "reconnecting": false, "inst": "client.2 192.0.2.1:0/78", "client_metadata": {"root": "/"}},
         {"id": 3, "reconnecting": true, "inst": "client.3 192.0.2.11:0/79", "client_metadata": {"trireme_manager": "true"}},
         {"id": 4, "reconnecting": true, "inst": "client.4 v2:[2001:db8::1]:0/179", "client_metadata": {"trireme_manager": "true"}}]
        """
    );

    [Fact]
    public void Only_clients_of_dead_machines_that_hold_up_a_takeover_are_evicted()
    {
        IPAddress[] dead = [IPAddress.Parse("192.0.2.1"), IPAddress.Parse("2001:db8::1")];

        Assert.Equal([1L, 4L], s_sessions.Where(s => s.IsAwaited && s.IsOn(dead)).Select(s => s.Id));
        Assert.Empty(MdsSession.ParseAll("ERROR: (38) Function not implemented"));
    }

    [Theory]
    [InlineData("""{"active_clients": [{"addrvec": [{"addr": "192.0.2.11:0", "nonce": 79}]}]}""", "4")]
    [InlineData("""{"active_clients": [{"name": "volumes", "addrvec": [{"nonce": 179}]}]}""", "3")]
    [InlineData("""{"active_clients": []}""", "34")]
    [InlineData("{}", "")]
    public void A_session_is_of_a_former_manager_if_the_active_one_does_not_list_it(string dump, string expected)
    {
        var managers = CephClient.Parse(dump, "mgr dump");

        Assert.Equal(expected, string.Concat(s_sessions.Where(s => s.IsOfFormerManager(managers)).Select(s => s.Id)));
    }

    [Fact]
    public void A_client_gets_three_rounds_to_reconnect_in_each_takeover()
    {
        var sessions = new MdsSessions("unused", NullLogger.Instance);

        Assert.Empty(sessions.Overdue([1, 2]));
        Assert.Empty(sessions.Overdue([1, 2]));
        Assert.Equal([1L], sessions.Overdue([1]));
        Assert.Empty(sessions.Overdue([2]));
    }
}
