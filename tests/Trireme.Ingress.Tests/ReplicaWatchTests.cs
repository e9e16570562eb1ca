using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Component.Reachability;
using Trireme.Ingress.Publishing;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Ingress.Tests;

/// <summary>The other replica's port accepts connections, but this node's detector calls its node unreachable.</summary>
public sealed class ReplicaWatchTests : IAsyncDisposable
{
    private const string Unreachable = "192.0.2.2/32=Unreachable";

    private readonly TempDirectory _directory = new();
    private readonly FakeTimeProvider _time = new();
    private readonly TestApi _api = new();
    private readonly TcpListener _replica = new(IPAddress.Loopback, 0);
    private readonly ReplicaWatch _watch;

    public ReplicaWatchTests()
    {
        _replica.Start();
        var port = (IPEndPoint)_replica.LocalEndpoint;
        _watch = new("server-1", _ => port, new VerdictFile(_directory["verdicts"], _time), NullLogger.Instance, _time);
        _api.Seed(
            new EndpointSlice
            {
                Metadata = new() { Namespace = "default", Name = "ingress.server-2" },
                AddressType = "IPv4",
                Endpoints =
                [
                    new()
                    {
                        Addresses = ["192.0.2.2"],
                        NodeName = "server-2",
                        Conditions = new() { Ready = true },
                    },
                ],
                Ports =
                [
                    new()
                    {
                        Name = "http",
                        Protocol = "TCP",
                        Port = 80,
                    },
                ],
            }
        );
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private EndpointSlice Slice => _api.Peek<EndpointSlice>("default", "ingress.server-2")!;

    [Fact]
    public async Task A_replica_that_makes_itself_ready_again_is_not_marked_for_the_same_verdict()
    {
        await RefuteAsync();

        Assert.True(await IsReadyAfterAsync(rounds: 10, Unreachable));
    }

    [Fact]
    public async Task It_is_marked_for_the_next_verdict()
    {
        await RefuteAsync();
        Assert.True(await IsReadyAfterAsync(rounds: 1, verdicts: ""));

        Assert.False(await IsReadyAfterAsync(rounds: 3, Unreachable));
    }

    [Fact]
    public async Task It_is_marked_when_its_port_closes()
    {
        await RefuteAsync();
        _replica.Stop();

        Assert.False(await IsReadyAfterAsync(rounds: 3, Unreachable));
    }

    [Fact]
    public async Task The_slice_of_a_hung_replica_is_removed_in_the_end()
    {
        Assert.False(await IsReadyAfterAsync(rounds: 303, Unreachable));

        Assert.Null(Slice);
    }

    public ValueTask DisposeAsync()
    {
        _replica.Dispose();
        _directory.Dispose();
        return _api.DisposeAsync();
    }

    private async Task RefuteAsync()
    {
        Assert.False(await IsReadyAfterAsync(rounds: 3, Unreachable));
        var slice = Slice.Clone();
        slice.Endpoints![0].Conditions = new() { Ready = true, Serving = true };
        await _api.UpdateAsync(slice, Token);
    }

    private async Task<bool> IsReadyAfterAsync(int rounds, string verdicts)
    {
        await File.WriteAllTextAsync(_directory["verdicts"], verdicts, Token);
        for (var round = 0; round < rounds; round++)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            File.SetLastWriteTimeUtc(_directory["verdicts"], _time.GetUtcNow().UtcDateTime);
            await _watch.LookAsync(_api, [Slice], Token);
        }

        return Slice?.Endpoints![0].Conditions!.Ready == true;
    }
}
