using System.Net;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.ApiServer.Aggregation;
using Trireme.ApiServer.Authz;
using Trireme.ApiServer.Discovery;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Tests.Registry;
using Trireme.TestKit;
using Yarp.ReverseProxy.Forwarder;

namespace Trireme.ApiServer.Tests.Aggregation;

public sealed class ExtensionOpenApiTests
{
    private const string Described = "/openapi/v3/apis/described.example.com/v1";

    [Fact]
    public async Task The_document_of_an_extension_is_named_and_passed_on_while_it_has_one_and_answers()
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        await using var outside = new OutsideServer((path, _) => path switch
        {
            "/openapi/v3" => """{"paths":{"apis/described.example.com/v1":{"serverRelativeURL":"/elsewhere"},"apis/apps/v1":{},"apis/metrics.k8s.io/v1beta1":{}}}""",
            _ => $$"""{"resources":[],"from":"outside {{path}}"}""",
        });
        (await api.MakeAsync("/api/v1/namespaces/default/services", "{metadata: {name: hook}, spec: {ports: [{port: 443}]}}")).Demand();
        (await api.MakeAsync("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", """
            {metadata: {name: hook, labels: {kubernetes.io/service-name: hook}}, addressType: IPv4, ports: [{port: 443}], endpoints: [{addresses: [10.0.0.1]}]}
            """)).Demand();
        foreach (var (group, version) in new[] { ("described.example.com", "v1"), ("silent.example.com", "v1"), ("metrics.k8s.io", "v1beta1") })
        {
            (await api.MakeAsync("/apis/apiregistration.k8s.io/v1/apiservices", $$"""
                {metadata: {name: {{version}}.{{group}} }, spec: {group: {{group}}, version: {{version}}, groupPriorityMinimum: 1, versionPriority: 1,
                 service: {namespace: default, name: hook}, caBundle: {{OutsideServer.Bundle}} } }
                """)).Demand();
        }

        var (proxy, address) = (new FrontProxy(new RequestHeaderOptions { ClientCaFile = "" }, null), new IPEndPoint(IPAddress.Loopback, new Uri(outside.Url).Port));
        var services = new ApiServices(
            api.Registry, new Loopback(api.Registry, new UnionAuthorizer([])), spec => new ExtensionServer(spec, api.Registry, (_, _) => address, proxy, TimeProvider.System),
            TimeProvider.System, NullLogger<ApiServices>.Instance);
        await using var parts = new ServiceCollection().AddLogging().AddHttpForwarder().BuildServiceProvider();
        var discovery = new DiscoveryHandler(() => api.Registry.Definitions, "", []) { Extensions = services.Versions };
        var stage = new AggregationStage(services, proxy, parts.GetRequiredService<IHttpForwarder>(), (http, context) => discovery.HandleAsync(http, context.Info.Path));
        using var stop = new CancellationTokenSource();
        var running = services.RunAsync(stop.Token);
        try
        {
            await Eventually.HoldsAsync(async () => (await GetAsync(stage, "/openapi/v3")).Contains($"\"{Described}\"", StringComparison.Ordinal), "the index names the document");
            Assert.Contains("outside " + Described, await GetAsync(stage, Described), StringComparison.Ordinal);
            Assert.DoesNotContain("silent", await GetAsync(stage, "/openapi/v3"), StringComparison.Ordinal);
            foreach (var other in new[] { "silent.example.com/v1", "apps/v1", "metrics.k8s.io/v1beta1" })
            {
                Assert.DoesNotContain("outside /openapi", await GetAsync(stage, "/openapi/v3/apis/" + other), StringComparison.Ordinal);
            }

            await outside.StopAsync();
            await Eventually.HoldsAsync(async () => !(await GetAsync(stage, "/openapi/v3")).Contains(Described, StringComparison.Ordinal), "the index leaves it out");
        }
        finally
        {
            await stop.CancelAsync();
            await running;
        }
    }

    private static async Task<string> GetAsync(AggregationStage stage, string path)
    {
        using var body = new MemoryStream();
        var http = new DefaultHttpContext { Request = { Method = "GET", Path = path, Protocol = "HTTP/1.1" }, Response = { Body = body } };
        http.Features.Set(new RequestContext { Info = RequestInfoFactory.Create(http), Authorizer = new UnionAuthorizer([]), Draining = CancellationToken.None, AuditId = "" });
        await stage.InvokeAsync(http, RequestContext.Of(http));
        return Encoding.UTF8.GetString(body.ToArray());
    }
}
