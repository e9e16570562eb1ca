using System.Text;
using Trireme.ApiServer.Tests.Registry;
using Trireme.TestKit;

namespace Trireme.ApiServer.Tests.Admission;

public sealed class ConfiguredAdmissionTests
{
    private const string Group = "/apis/admissionregistration.k8s.io/v1/";
    private const string Maps = "/api/v1/namespaces/default/configmaps";
    private const string OnMaps = "[{apiGroups: [''], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [configmaps]}]";

    [Fact]
    public async Task A_webhook_refuses_and_warns_of_what_its_conditions_match()
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        await using var hook = OutsideServer.Reviewing((_, request) => $"{{allowed: false, warnings: [careful], status: {{code: 403, message: {request.Find("userInfo", "username")}}}}}");
        await HookAsync(api, "validating", Hook("a", hook.ClientConfig(), "matchConditions: [{name: c, expression: \"object.metadata.name == 'bad'\"}]"));

        (await api.MakeAsync(Maps, "metadata: {name: good}")).Demand(201);
        Assert.Equal("admission webhook \"a.example.com\" denied the request: admin", (await api.MakeAsync(Maps, "metadata: {name: bad}")).Demand(403).Message);
        Assert.Equal(["299 - \"careful\""], api.Warnings);
    }

    [Theory]
    [InlineData("Never", "ab")]
    [InlineData("IfNeeded", "aba")]
    public async Task Mutations_come_in_order_and_once_more_for_who_asks(string policy, string trail)
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        await using var hook = OutsideServer.Reviewing((path, request) => "allowed: true\npatchType: JSONPatch\npatch: " + Convert.ToBase64String(
            Encoding.UTF8.GetBytes($$"""[{"op":"add","path":"/data","value":{"trail":"{{request.Find("object", "data", "trail")?.AsString()}}{{path[1..]}}"} }]""")));
        await HookAsync(api, "mutating", Hook("a", hook.ClientConfig("/a"), "reinvocationPolicy: " + policy), Hook("b", hook.ClientConfig("/b")));

        Assert.Equal(trail, (await api.MakeAsync(Maps, "metadata: {generateName: m}")).Demand(201).Text("data.trail"));
    }

    [Fact]
    public async Task A_dead_webhook_over_everything_is_named_spares_leases_and_can_be_removed()
    {
        const string Leases = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";
        await using var api = await (await new RegistryHarness().WithNamespaceAsync()).WithNamespaceAsync("kube-system");
        (await api.MakeAsync(Leases, "metadata: {name: l}")).Demand();
        await HookAsync(api, "validating", Hook("a", "{service: {namespace: default, name: gone}}", "rules: [{apiGroups: ['*'], apiVersions: ['*'], operations: ['*'], resources: ['*/*']}]"));

        Assert.Contains("failed calling webhook \"a.example.com\"", (await api.MakeAsync(Maps, "metadata: {name: m}")).Demand(500).Message, StringComparison.Ordinal);
        await Eventually.HoldsAsync(() => api.Registry.List("", "events").Count > 0, "an event");
        Assert.Equal("FailedCallingWebhook", (await api.GetAsync("/api/v1/events")).Text("items.0.reason"));
        (await api.MergeAsync(Leases + "/l", """{"spec":{"holderIdentity":"me"}}""")).Demand();
        (await api.DeleteAsync(Group + "validatingwebhookconfigurations/c")).Demand();
        await api.GetAsync(Group + "validatingwebhookconfigurations");
        (await api.MakeAsync(Maps, "metadata: {name: m}")).Demand(201);
    }

    [Theory]
    [InlineData("Fail", 500)]
    [InlineData("Ignore", 201)]
    public async Task A_webhook_that_cannot_be_trusted_is_not_heard(string policy, int code)
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        await using var hook = OutsideServer.Reviewing((_, _) => "allowed: false");
        await HookAsync(api, "validating", Hook("a", $"{{url: '{hook.Url}'}}", "failurePolicy: " + policy));

        (await api.MakeAsync(Maps, "metadata: {name: m}")).Demand(code);
    }

    [Fact]
    public async Task Replicas_that_are_dead_or_silent_cost_no_request()
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        await using var hook = OutsideServer.Reviewing((_, _) => "allowed: true");
        using var silent = new System.Net.Sockets.TcpListener(System.Net.IPAddress.Loopback, 0);
        silent.Start();
        (await api.MakeAsync("/api/v1/namespaces/default/services", "{metadata: {name: hook}, spec: {ports: [{port: 443}]}}")).Demand();
        foreach (var port in new[] { 1, ((System.Net.IPEndPoint)silent.LocalEndpoint).Port, new Uri(hook.Url).Port })
        {
            // By name: a slice may not hold a loopback address.
            var slice = $"{{metadata: {{name: s{port}, labels: {{kubernetes.io/service-name: hook}}}}, addressType: FQDN, endpoints: [{{addresses: [localhost]}}], ports: [{{port: {port}}}]}}";
            (await api.MakeAsync("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", slice)).Demand();
        }

        await HookAsync(api, "validating", Hook("a", $"{{service: {{namespace: default, name: hook}}, caBundle: {OutsideServer.Bundle}}}"));

        for (var i = 0; i < 6; i++)
        {
            (await api.MakeAsync(Maps, "metadata: {generateName: m}")).Demand(201);
        }
    }

    [Fact]
    public async Task A_policy_judges_by_its_parameters_also_on_a_server_that_has_just_started()
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.MakeAsync(Maps, "{metadata: {name: limits}, data: {keys: '1'}}")).Demand();
        await PolicyAsync(
            api,
            "validating",
            """
            paramKind: {apiVersion: v1, kind: ConfigMap}, variables: [{name: count, expression: size(object.data)}],
              validations: [{expression: variables.count <= int(params.data.keys), messageExpression: "string(variables.count) + ' keys'"}]
            """,
            "validationActions: [Deny], paramRef: {name: limits, parameterNotFoundAction: Deny}");
        await using var other = new RegistryHarness(api.Store);

        Assert.EndsWith("denied request: 2 keys", (await other.MakeAsync(Maps, "{metadata: {name: m}, data: {a: b, c: d}}")).Demand(422).Message, StringComparison.Ordinal);
        (await other.MakeAsync(Maps, "{metadata: {name: m}, data: {a: b}}")).Demand(201);
    }

    [Fact]
    public async Task What_a_policy_adds_is_not_the_clients()
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.MakeAsync(Maps, "{metadata: {name: m}, data: {a: b}}")).Demand();
        const string Mutation = "{patchType: ApplyConfiguration, applyConfiguration: {expression: \"Object{data: {'by': request.userInfo.username}}\"}}";
        await PolicyAsync(api, "mutating", $"reinvocationPolicy: Never, mutations: [{Mutation}]");

        var changed = (await api.MergeAsync(Maps + "/m", """{"data":{"a":"c"}}""")).Demand();
        Assert.Equal("""{"a":"c","by":"admin"}""", changed.Text("data"));
        Assert.DoesNotContain("f:by", changed.Text("metadata.managedFields"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_namespace_does_not_escape_a_selector_by_the_labels_sent_with_its_status()
    {
        const string Rule = "{apiGroups: [''], apiVersions: [v1], operations: [UPDATE], resources: [namespaces/status]}";
        await using var api = new RegistryHarness();
        (await api.MakeAsync("/api/v1/namespaces", "metadata: {name: n, labels: {a: b}}")).Demand();
        var policy = "matchConstraints: {namespaceSelector: {matchLabels: {a: b}}, resourceRules: [" + Rule + "]}, validations: [{expression: 'false'}]";
        await PolicyAsync(api, "validating", policy, "validationActions: [Deny]");

        (await api.MergeAsync("/api/v1/namespaces/n/status", """{"metadata":{"labels":null}}""")).Demand(422);
    }

    [Fact]
    public async Task Nobody_reads_through_a_policy_what_he_may_not_read()
    {
        const string Policy = Group + "validatingadmissionpolicies/c", Binding = Group + "validatingadmissionpolicybindings/c";
        await using var api = new RegistryHarness();
        await PolicyAsync(api, "validating", "paramKind: {apiVersion: v1, kind: Secret}, validations: [{expression: 'true'}]", "validationActions: [Deny]");
        (api.User, api.Allows) = (new("author"), a => a is { Resource: "configmaps" } or { Resource: "secrets", Verb: "get", Namespace: "own" });

        (await api.MergeAsync(Binding, """{"spec":{"paramRef":{"namespace":"own","name":"s","parameterNotFoundAction":"Deny"}}}""")).Demand(200);
        await RefusedAsync(Binding, """{"paramRef":{"namespace":"kube-system"}}""");
        await RefusedAsync(Binding, """{"paramRef":{"name":null,"selector":{}}}""");
        await RefusedAsync(Binding, """{"policyName":"later"}""");
        (await api.MergeAsync(Policy, """{"spec":{"failurePolicy":"Ignore"}}""")).Demand(200);
        (await api.MergeAsync(Policy, """{"spec":{"paramKind":{"kind":"ConfigMap"}}}""")).Demand(200);
        await RefusedAsync(Policy, """{"paramKind":{"kind":"Secret"}}""");

        async Task RefusedAsync(string path, string spec) =>
            Assert.Contains("Forbidden: user author", (await api.MergeAsync(path, $$"""{"spec":{{spec}}}""")).Demand(422).Message, StringComparison.Ordinal);
    }

    private static string Hook(string name, string client, string more = "") =>
        $"{{name: {name}.example.com, clientConfig: {client}, sideEffects: None, admissionReviewVersions: [v1], rules: {OnMaps}, {more}}}";

    private static Task HookAsync(RegistryHarness api, string sort, params string[] hooks) => ConfigureAsync(api, sort + "webhookconfigurations", $"webhooks: [{string.Join(", ", hooks)}]");

    private static async Task PolicyAsync(RegistryHarness api, string sort, string policy, string binding = "")
    {
        await ConfigureAsync(api, sort + "admissionpolicies", $"spec: {{matchConstraints: {{resourceRules: {OnMaps}}}, {policy}}}");
        await ConfigureAsync(api, sort + "admissionpolicybindings", $"spec: {{policyName: c, {binding}}}");
    }

    private static async Task ConfigureAsync(RegistryHarness api, string resource, string yaml)
    {
        (await api.MakeAsync(Group + resource, "metadata: {name: c}\n" + yaml)).Demand();
        await api.GetAsync(Group + resource); // waits for the cache
    }
}
