using System.Net;
using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Supervision.Networking;

namespace Trireme.Cluster.Tests.Supervision;

public sealed class StaleServersTests
{
    [Theory]
    [InlineData("10.0.0.1 10.0.0.9", true)] // it has moved
    [InlineData("10.0.0.1 10.0.0.2", false)] // it is only down
    [InlineData("10.0.0.9", false)] // the Nodes miss a server that runs
    public void An_unreachable_address_is_forgotten_only_when_no_server_has_it(string nodes, bool isStale)
    {
        var unreachable = IPAddress.Parse("10.0.0.2");
        var servers = nodes
            .Split(' ')
            .Select(a => new Node { Status = new() { Addresses = [new() { Type = "InternalIP", Address = a }] } });
        Assert.Equal(
            isStale ? [unreachable] : [],
            StaleServers.Among([unreachable], [IPAddress.Parse("10.0.0.1")], servers)
        );
    }
}
