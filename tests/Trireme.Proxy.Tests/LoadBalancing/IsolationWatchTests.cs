using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Proxy.LoadBalancing;
using Trireme.Proxy.Resets;

namespace Trireme.Proxy.Tests.LoadBalancing;

public sealed class IsolationWatchTests
{
    private static readonly IPAddress[] s_peers = [.. Enumerable.Range(0, 4).Select(n => IPAddress.Parse($"192.0.2.{n}"))];

    /// <summary>Each look is a word: the peers that answer it.</summary>
    [Theory]
    [InlineData("0123 - - 0123", "no yes yes no")]
    [InlineData("- - -", "no no no")]
    [InlineData("0123 123 023", "no no no")]
    [InlineData("0123 23 23 23", "no yes no no")]
    public async Task A_machine_is_isolated_while_nobody_answers_who_once_did(string looks, string expected)
    {
        var answering = "";
        var watch = new IsolationWatch((door, _) => Task.FromResult(answering.Contains($"{door.Address}"[^1], StringComparison.Ordinal) ? Knock.Refused : Knock.Unanswered), NullLogger.Instance);

        List<string> verdicts = [];
        foreach (var look in looks.Split(' '))
        {
            answering = look;
            await watch.LookAsync(s_peers, TestContext.Current.CancellationToken);
            verdicts.Add(watch.IsIsolated ? "yes" : "no");
        }

        Assert.Equal(expected, string.Join(' ', verdicts));
    }

    [Fact]
    public async Task A_peer_that_is_silent_is_not_waited_for_once_another_has_answered()
    {
        var watch = new IsolationWatch((door, stop) => door.Address.Equals(s_peers[1]) ? Task.FromResult(Knock.Accepted) : new TaskCompletionSource<Knock>().Task.WaitAsync(stop), NullLogger.Instance);

        await watch.LookAsync(s_peers, TestContext.Current.CancellationToken);

        Assert.False(watch.IsIsolated);
    }

    [Fact]
    public void Peers_are_the_ready_nodes_beginning_after_this_one()
    {
        var nodes = s_peers.Select((address, n) => new Node
        {
            Metadata = new ObjectMeta { Name = $"n{n}" },
            Status = new NodeStatus { Addresses = [new NodeAddress { Type = "InternalIP", Address = $"{address}" }], Conditions = [new NodeCondition { Type = "Ready", Status = n == 2 ? "Unknown" : "True" }] },
        });

        Assert.Equal([s_peers[3], s_peers[0]], IsolationWatch.PeersOf("n1", nodes));
    }
}
