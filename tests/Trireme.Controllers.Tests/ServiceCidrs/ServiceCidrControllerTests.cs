using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Client;
using Trireme.Controllers.ServiceCidrs;

namespace Trireme.Controllers.Tests.ServiceCidrs;

public sealed class ServiceCidrControllerTests : IAsyncDisposable
{
    private static readonly TimeSpan s_step = TimeSpan.FromSeconds(5);

    private readonly ControllerHarness _harness = new();

    public ServiceCidrControllerTests() => _harness.Add(context => new ServiceCidrController(context));

    private string? Reason => _harness.Api.Peek<ServiceCIDR>(null, "extra")?.ReadyCondition()?.Reason;

    public ValueTask DisposeAsync() => _harness.DisposeAsync();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_deleted_range_stays_until_its_services_go_or_another_range_covers_them(bool isCovered)
    {
        await _harness.StartAsync();
        await Assert.ThrowsAsync<ApiException>(() => AddServiceAsync("early", "10.97.0.5"));
        await AddRangeAsync("extra", "10.97.0.0/24");
        await _harness.UntilAsync(() => Reason == "Ready");
        await AddServiceAsync("web", "10.97.0.5");

        await _harness.Api.DeleteAsync<ServiceCIDR>(null, "extra", null, _harness.Token);
        await _harness.UntilAsync(() => Reason == "Terminating");
        await Assert.ThrowsAsync<ApiException>(() => AddServiceAsync("late", "10.97.0.6"));
        await _harness.StaysAsync(() => Reason == "Terminating", 6 * s_step, s_step);

        await (
            isCovered
                ? AddRangeAsync("wider", "10.97.0.0/16")
                : _harness.Api.DeleteAsync<Service>("default", "web", null, _harness.Token)
        );
        await _harness.UntilAsync(() => _harness.Api.Peek<ServiceCIDR>(null, "extra") is null, s_step);
    }

    [Theory]
    [InlineData("10.201.3.0/24")]
    [InlineData("192.0.2.0/24")]
    public async Task A_range_with_addresses_of_pods_or_nodes_is_not_ready(string range)
    {
        _harness.Api.Seed(
            new Node
            {
                Metadata = new() { Name = "a" },
                Status = new() { Addresses = [new() { Type = "InternalIP", Address = "192.0.2.1" }] },
            }
        );
        await _harness.StartAsync();
        await AddRangeAsync("extra", range);

        await _harness.UntilAsync(() => Reason == "Overlapping");
        Assert.False(_harness.Api.Peek<ServiceCIDR>(null, "extra")!.IsAllocatable());
    }

    private Task<ServiceCIDR> AddRangeAsync(string name, string range) =>
        _harness.Api.CreateAsync(
            new ServiceCIDR
            {
                Metadata = new() { Name = name },
                Spec = new() { Cidrs = [range] },
            },
            _harness.Token
        );

    private Task<Service> AddServiceAsync(string name, string address) =>
        _harness.Api.CreateAsync(
            new Service
            {
                Metadata = new() { Namespace = "default", Name = name },
                Spec = new() { ClusterIP = address, Ports = [new() { Port = 80 }] },
            },
            _harness.Token
        );
}
