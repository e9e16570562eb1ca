using System.Net;
using Trireme.Api.Models.Apiregistration.V1;
using Trireme.ApiServer.Aggregation;
using Trireme.ApiServer.Tests.Registry;

namespace Trireme.ApiServer.Tests.Aggregation;

public sealed class ExternalNameTests
{
    [Theory]
    [InlineData(true, "Passed")]
    [InlineData(false, "MissingEndpoints")]
    public async Task An_external_name_leads_only_to_allowed_addresses(bool isAllowed, string reason)
    {
        const string Services = "/api/v1/namespaces/default/services";
        const string Service = "{metadata: {name: hook}, spec: {type: ExternalName, externalName: localhost}}";
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        await using var outside = new OutsideServer((_, _) => """{"resources":[]}""");
        (await api.MakeAsync(Services, Service)).Demand();
        (await api.GetAsync(Services)).Demand();
        var spec = new APIServiceSpec
        {
            Group = "example.com",
            Version = "v1",
            Service = new()
            {
                Namespace = "default",
                Name = "hook",
                Port = new Uri(outside.Url).Port,
            },
            CaBundle = Convert.FromBase64String(OutsideServer.Bundle),
        };
        using var server = new ExtensionServer(
            spec,
            api.Registry,
            (address, port) => isAllowed && address == "127.0.0.1" ? new(IPAddress.Loopback, port) : null,
            new(new() { ClientCaFile = "" }, null),
            TimeProvider.System
        );

        Assert.Equal(reason, (await server.LookAsync(TestContext.Current.CancellationToken)).Reason);
    }
}
