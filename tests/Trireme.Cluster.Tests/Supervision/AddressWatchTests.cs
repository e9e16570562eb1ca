using System.Globalization;
using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Supervision.Networking;
using Trireme.Primitives;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Supervision;

public sealed class AddressWatchTests : IDisposable
{
    private const string Own = "eth0=10.0.0.1/24";
    private const string New = "eth0=10.0.0.9/24";
    private const string Others = "docker0=172.17.0.1/16 wg0=10.8.0.1/24";

    private readonly TempDirectory _folder = new();
    private readonly FakeTimeProvider _time = new();
    private readonly Network _network = new();
    private MachineConfig _config = new()
    {
        Name = "server-1",
        AdvertiseAddress = IPAddress.Parse("10.0.0.1"),
        VirtualIP = IPAddress.Parse("10.0.0.100"),
        PodCidr = "10.244.0.0/16",
    };

    private AddressWatch? _watch;

    [Theory]
    [InlineData("docker0=172.17.0.1/16", true)]
    [InlineData("docker0=172.17.0.1/16", false)]
    [InlineData("wg0=10.8.0.1/24", true)]
    [InlineData("wg0=10.8.0.1/24", false)]
    [InlineData("virbr0=192.168.122.1/24", false)] // appeared after the loss
    [InlineData("eth0=10.0.0.100/24 eth0=10.0.0.50/32 eth0=10.244.1.1/24 eth0=fd00::1/64", false)]
    [InlineData("", true)]
    public async Task An_address_with_another_purpose_is_not_adopted_even_after_a_reboot(string left, bool hasPeers)
    {
        _network.HasPeers = hasPeers;
        await RunAsync($"{Own} {Others}", 1);

        // The VPN has the default route now, and other servers answer broadcasts on it.
        (_network.DefaultSource, _network.LinkAnswers) = (IPAddress.Parse("10.8.0.1"), true);
        Assert.Equal("10.0.0.1", await RunAsync(left, 600));
        _watch = null;
        Assert.Equal("10.0.0.1", await RunAsync(left, 600));
    }

    [Fact]
    public async Task An_unchanged_record_is_compared_with_its_file_only_once_a_minute()
    {
        await RunAsync(Own, 15);
        File.Delete(_folder["address.json"]);

        await RunAsync(Own, 15);
        Assert.False(File.Exists(_folder["address.json"]));
        await RunAsync(Own, 60);
        Assert.True(File.Exists(_folder["address.json"]));
    }

    [Theory]
    [InlineData("")]
    [InlineData("{}")]
    [InlineData("null")]
    public async Task Without_a_readable_record_a_late_dhcp_answer_is_awaited(string record)
    {
        File.WriteAllText(_folder["address.json"], record);
        _network.HasPeers = false;
        Assert.Equal("10.0.0.1", await RunAsync("docker0=172.17.0.1/16", 600));
    }

    [Theory]
    [InlineData(true, "10.0.0.9", false)] // one machine
    [InlineData(true, null, true)] // all machines
    [InlineData(false, null, false)] // a single server
    public async Task A_renumbered_machine_moves_once_its_network_has_settled(
        bool hasPeers,
        string? answered,
        bool linkAnswers
    )
    {
        (_network.HasPeers, _network.AnsweredSource, _network.LinkAnswers) = (hasPeers, answered, linkAnswers);
        Assert.Equal("10.0.0.1", await RunAsync($"{Own} {Others}", 20));
        Assert.Equal("10.0.0.1", await RunAsync($"{Others} eth0=10.0.0.8/24", 9));
        Assert.Equal("10.0.0.1", await RunAsync($"{Others} {New}", 9));
        Assert.Equal("10.0.0.9", await RunAsync($"{Others} {New}", 3));
    }

    [Fact]
    public async Task A_single_server_follows_the_default_route_to_a_replaced_card()
    {
        (_network.HasPeers, _network.DefaultSource) = (false, IPAddress.Parse("10.0.0.9"));
        await RunAsync($"{Own} {Others}", 1);
        Assert.Equal("10.0.0.9", await RunAsync($"{Others} ens3=10.0.0.9/24", 12));
    }

    [Fact]
    public async Task An_unconfirmed_address_is_tried_late_and_given_up_when_the_former_is_back()
    {
        await RunAsync(Own, 1);
        Assert.Equal("10.0.0.1", await RunAsync(New, 100));
        Assert.Equal("10.0.0.9", await RunAsync(New, 100));
        for (var round = 0; round < 10; round++)
        {
            Assert.Equal("10.0.0.1", await RunAsync($"{New} {Own}", 15));
        }
    }

    [Fact]
    public async Task A_verified_address_is_kept_in_an_outage_until_peers_answer_at_the_former_one_only()
    {
        (_network.AnsweredSource, _network.IsWorking) = ("10.0.0.9", true);
        await RunAsync(Own, 1);
        await RunAsync(New, 20);
        Assert.Equal("10.0.0.9", await RunAsync($"{New} {Own}", 100));
        (_network.AnsweredSource, _network.IsWorking) = (null, false);
        Assert.Equal("10.0.0.9", await RunAsync($"{New} {Own}", 100));
        _network.AnsweredSource = "10.0.0.1";
        Assert.Equal("10.0.0.1", await RunAsync($"{New} {Own}", 1));
    }

    [Fact]
    public async Task A_worker_uses_a_vpn_that_reaches_the_servers_only_during_a_long_loss()
    {
        _config = _config with { Role = MachineRole.Worker };
        (_network.AnsweredSource, _network.IsWorking) = ("10.8.0.1", true);
        await RunAsync($"{Own} {Others}", 1);
        Assert.Equal("10.0.0.1", await RunAsync(Others, 100));
        Assert.Equal("10.8.0.1", await RunAsync(Others, 100));
        Assert.Equal("10.0.0.1", await RunAsync($"{Own} {Others}", 12));
    }

    [Fact]
    public async Task A_server_that_an_earlier_version_left_on_dockers_address_returns()
    {
        _config = _config with
        {
            AdvertiseAddress = IPAddress.Parse("172.17.0.1"),
            FormerAddress = _config.AdvertiseAddress,
        };
        Assert.Equal("10.0.0.1", await RunAsync($"{Own} {Others}", 40));
    }

    public void Dispose() => _folder.Dispose();

    // Like the supervisor, starts with a new watch after each change. Returns the advertised address.
    private async Task<string> RunAsync(string addresses, int seconds)
    {
        _network.Present = addresses;
        for (var i = 0; i < seconds; i++)
        {
            _watch ??= new AddressWatch(
                new MachineDirectory(_folder.Path),
                _config,
                _network,
                _time,
                NullLogger.Instance
            );
            if (await _watch.CheckAsync(TestContext.Current.CancellationToken) is { } change)
            {
                _watch.Prepare(change);
                _config = _config with { AdvertiseAddress = change.Address, FormerAddress = _config.AdvertiseAddress };
                _watch = null;
            }

            _time.Advance(TimeSpan.FromSeconds(1));
        }

        return _config.AdvertiseAddress.ToString();
    }

    private sealed class Network : IAddressEvidence
    {
        public string Present { get; set; } = "";

        public string? AnsweredSource { get; set; }

        public bool LinkAnswers { get; set; }

        public bool HasPeers { get; set; } = true;

        public bool IsWorking { get; set; }

        public IPAddress? DefaultSource { get; set; }

        public IReadOnlyList<InterfaceAddress> Addresses() =>
            [
                .. Present
                    .Split(' ', StringSplitOptions.RemoveEmptyEntries)
                    .Select(text => text.Split('=', '/'))
                    .Select(p => new InterfaceAddress(
                        p[0],
                        IPAddress.Parse(p[1]),
                        int.Parse(p[2], CultureInfo.InvariantCulture)
                    )),
            ];

        public Task<bool> PeerAnswersAsync(InterfaceAddress source, CancellationToken cancellationToken) =>
            Task.FromResult(source.Address.ToString() == AnsweredSource);

        public Task<bool> LinkAnswersAsync(InterfaceAddress source, CancellationToken cancellationToken) =>
            Task.FromResult(LinkAnswers);
    }
}
