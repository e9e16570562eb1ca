using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Supervision.Networking;
using Trireme.Primitives;
using Trireme.TestKit;
using Trireme.TestKit.Network;

namespace Trireme.Cluster.Tests.Supervision;

public sealed class PortGuardTests : IAsyncLifetime
{
    private readonly TempDirectory _directory = new();
    private readonly NetworkNamespace _machine = new();
    private readonly FakeTimeProvider _time = new();
    private readonly CancellationTokenSource _stop = new();
    private Task _running = Task.CompletedTask;

    private bool AreRulesThere =>
        _machine
            .Inside("nft", $"list table ip {StorePortRules.Table}")
            .Output.Contains("ct count", StringComparison.Ordinal);

    public ValueTask InitializeAsync()
    {
        var config = new MachineConfig { Name = "server-1", AdvertiseAddress = IPAddress.Parse("10.9.0.1") };
        var endpoints = new EndpointBook(new MachineDirectory(_directory.Path), NullLogger.Instance);
        var guard = new PortGuard(endpoints, () => config, _time, NullLogger.Instance);
        _running = _machine.RunWithinAsync(() => guard.RunAsync(_stop.Token));
        return ValueTask.CompletedTask;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running.ContinueWith(_ => { }, TaskScheduler.Default);
        _machine.Dispose();
        _directory.Dispose();
        _stop.Dispose();
    }

    [Theory]
    [InlineData("203.0.113.1", true, false)]
    [InlineData("203.0.113.1", false, true)]
    [InlineData("192.168.7.1", true, true)]
    public async Task The_kubelet_is_closed_only_on_a_public_interface(string own, bool closes, bool isOpen)
    {
        using NetworkNamespace machine = new(),
            outside = new();
        machine.Connect($"{own}/24", outside, $"{own}0/24");
        var config = new MachineConfig
        {
            Name = "a",
            AdvertiseAddress = IPAddress.Parse("10.9.0.1"),
            ClosesPublicPorts = closes,
        };
        machine.Inside("nft", "-f -", PublicPortRules.Script(config, machine.Within(InterfaceAddress.All))).Succeeded();

        // Nothing listens, so an open port refuses.
        var kubelet = ProbeAsync(Ports.Kubelet);
        Assert.Equal(SocketError.ConnectionRefused, await ProbeAsync(443));
        Assert.Equal(isOpen ? SocketError.ConnectionRefused : SocketError.TimedOut, await kubelet);

        async Task<SocketError> ProbeAsync(int port)
        {
            using var socket = outside.Within(() =>
                new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp)
            );
            const int Tcp = 6,
                SynCount = 7;
            socket.SetRawSocketOption(Tcp, SynCount, BitConverter.GetBytes(1));
            var connecting = socket
                .ConnectAsync(IPAddress.Parse(own), port, TestContext.Current.CancellationToken)
                .AsTask();
            return (await Assert.ThrowsAsync<SocketException>(() => connecting)).SocketErrorCode;
        }
    }

    [Theory]
    [InlineData("flush ruleset")]
    [InlineData("flush chain ip trireme-store input")]
    public async Task Rules_that_somebody_has_flushed_are_put_back(string flush)
    {
        await Eventually.HoldsAsync(() => AreRulesThere, "the rules are in force");

        _machine.Inside("nft", flush).Succeeded();

        await Eventually.HoldsAsync(
            () =>
            {
                _time.Advance(TimeSpan.FromSeconds(10));
                return AreRulesThere;
            },
            "the rules are in force again"
        );
    }
}
