using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Client;
using Trireme.Controllers.ServiceCidrs;

namespace Trireme.Controllers.Tests.ServiceCidrs;

public sealed class IPAddressControllerTests : IAsyncDisposable
{
    private readonly ControllerHarness _harness = new();

    public IPAddressControllerTests() => _harness.Add(context => new IPAddressController(context));

    public ValueTask DisposeAsync() => _harness.DisposeAsync();

    [Fact]
    public async Task An_ip_address_follows_its_service_and_a_users_own_reserves_the_address()
    {
        await _harness.StartAsync();
        var address = (await AddServiceAsync("first", null)).Spec!.ClusterIP!;
        await _harness.UntilAsync(() => Parent() == "first");

        await _harness.Api.DeleteAsync<Service>("default", "first", null, _harness.Token);
        await AddServiceAsync("second", address);
        await _harness.UntilAsync(() => Parent() == "second");

        await _harness.Api.DeleteAsync<Service>("default", "second", null, _harness.Token);
        await _harness.UntilAsync(() => Parent() is null);

        var reservation = new IPAddressObject
        {
            Metadata = new() { Name = address },
            Spec = new()
            {
                ParentRef = new()
                {
                    Resource = "configmaps",
                    Namespace = "default",
                    Name = "mine",
                },
            },
        };
        await _harness.Api.CreateAsync(reservation, _harness.Token);

        // A consistent list waits for the server's cache.
        await _harness.Api.ListAsync<IPAddressObject>(null, null, _harness.Token);
        var refusal = await Assert.ThrowsAsync<ApiException>(() => AddServiceAsync("third", address));
        Assert.Contains("already allocated", refusal.Message, StringComparison.Ordinal);
        await _harness.StaysAsync(() => Parent() == "mine", TimeSpan.FromSeconds(10), TimeSpan.FromSeconds(5));

        string? Parent() => _harness.Api.Peek<IPAddressObject>(null, address)?.Spec!.ParentRef!.Name;
    }

    private Task<Service> AddServiceAsync(string name, string? address) =>
        _harness.Api.CreateAsync(
            new Service
            {
                Metadata = new() { Namespace = "default", Name = name },
                Spec = new() { ClusterIP = address, Ports = [new() { Port = 80 }] },
            },
            _harness.Token
        );
}
