using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.ApiServer.Authz;
using Trireme.ApiServer.FlowControl;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Tests.Registry;
using Trireme.TestKit;

namespace Trireme.ApiServer.Tests.FlowControl;

public sealed class FlowSchemaConditionsTests
{
    [Fact]
    public async Task A_schema_whose_status_is_refused_does_not_keep_the_next_from_its_own()
    {
        const string Schemas = "/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas";
        await using var api = new RegistryHarness();
        (await api.MakeAsync(Schemas, "{metadata: {name: a}, spec: {priorityLevelConfiguration: {name: l}}}")).Demand();
        (await api.MakeAsync(Schemas, "{metadata: {name: b}, spec: {priorityLevelConfiguration: {name: l}}}")).Demand();
        await api.GetAsync(Schemas); // waits for the caches
        using var stop = new CancellationTokenSource();
        var loopback = new Loopback(new Refusing(api.Registry, "a"), new UnionAuthorizer([]));

        var running = new FlowSchemaConditions(api.Registry, loopback, TimeProvider.System, NullLogger<FlowSchemaConditions>.Instance).RunAsync(stop.Token);

        await Eventually.HoldsAsync(async () => (await api.GetAsync(Schemas + "/b")).Has("status.conditions"), "the second has its condition");
        Assert.False((await api.GetAsync(Schemas + "/a")).Has("status.conditions"));
        await stop.CancelAsync();
        await running;
    }

    private sealed class Refusing(IResourceRequestHandler inner, string name) : IResourceRequestHandler
    {
        public Task HandleAsync(HttpContext http, RequestInfo info, UserInfo user) =>
            info.Name == name ? throw ApiStatusException.Create(422, "Invalid", "refused") : inner.HandleAsync(http, info, user);
    }
}
