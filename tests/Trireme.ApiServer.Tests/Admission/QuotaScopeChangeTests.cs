using Trireme.ApiServer.Tests.Registry;

namespace Trireme.ApiServer.Tests.Admission;

public sealed class QuotaScopeChangeTests
{
    private const string Root = "/api/v1/namespaces/default/";

    [Fact]
    public async Task A_claim_counts_for_the_attributes_class_that_it_has_and_the_one_that_it_wants()
    {
        const string Claims = Root + "persistentvolumeclaims";
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        await AddQuotaAsync(api, "persistentvolumeclaims: 1", "VolumeAttributesClass, operator: In, values: [gold]");
        (await CreateAsync("a", "gold")).Demand(201);
        (await CreateAsync("b", "gold")).Demand(403);
        (await CreateAsync("b", "iron")).Demand(201);
        await ReportAsync("a", "gold");
        await ReportAsync("b", "iron");

        (await ChangeAsync("a", "iron")).Demand(200);
        (await ChangeAsync("b", "gold")).Demand(403);
        await ReportAsync("a", "iron");
        (await ChangeAsync("b", "gold")).Demand(200);

        Task<Answer> CreateAsync(string name, string tier) =>
            api.MakeAsync(
                Claims,
                $$"""
                metadata: {name: {{name}} }
                spec:
                  accessModes: [ReadWriteOnce]
                  resources: {requests: {storage: 1} }
                  volumeAttributesClassName: {{tier}}
                """
            );

        Task<Answer> ChangeAsync(string name, string tier) =>
            api.MergeAsync($"{Claims}/{name}", $$"""{"spec":{"volumeAttributesClassName":"{{tier}}"} }""");

        async Task ReportAsync(string name, string tier)
        {
            var patch = $$"""{"status":{"phase":"Bound","currentVolumeAttributesClassName":"{{tier}}"} }""";
            (await api.MergeAsync($"{Claims}/{name}/status", patch)).Demand();
        }
    }

    [Fact]
    public async Task A_pod_cannot_move_into_a_full_scope()
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        await AddQuotaAsync(api, "pods: 0", "Terminating, operator: Exists");
        (
            await api.MakeAsync(Root + "pods", "{metadata: {name: a}, spec: {containers: [{name: c, image: i}]}}")
        ).Demand();
        (await api.MergeAsync(Root + "pods/a", """{"spec":{"activeDeadlineSeconds":9}}""")).Demand(403);
    }

    [Fact]
    public async Task Admission_refuses_a_create_before_its_resource_version_does()
    {
        const string Body = "metadata: {name: a, resourceVersion: '5'}";
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        const string Pod = Body + "\nspec: {containers: [{name: c, image: i}]}";
        (await api.MakeAsync(Root + "pods", Pod)).Demand(400);
        await AddQuotaAsync(api, "pods: 0", "BestEffort, operator: Exists");
        (await api.MakeAsync(Root + "pods", Pod)).Demand(403);
    }

    private static async Task AddQuotaAsync(RegistryHarness api, string hard, string scope)
    {
        var quota = $$"""
            metadata: {name: q}
            spec: {hard: { {{hard}} }, scopeSelector: {matchExpressions: [{scopeName: {{scope}} }]} }
            """;
        (await api.MakeAsync(Root + "resourcequotas", quota)).Demand();
        (await api.GetAsync(Root + "resourcequotas")).Demand();
    }
}
