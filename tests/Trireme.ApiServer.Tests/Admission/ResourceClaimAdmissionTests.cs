using Trireme.Api.Devices;
using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Tests.Registry;

namespace Trireme.ApiServer.Tests.Admission;

public sealed class ResourceClaimAdmissionTests : IAsyncDisposable
{
    private const string Core = "/api/v1/namespaces/default/";
    private const string Claims = "/apis/resource.k8s.io/v1/namespaces/default/resourceclaims";
    private const string Report = "devices: [{driver: gpu.test, pool: p, device: d0}]";
    private const string Allocation = """
        allocation: {devices: {results: [{request: r, driver: gpu.test, pool: p, device: d0}]},
          nodeSelector: {nodeSelectorTerms: [{matchFields: [{key: metadata.name, operator: In, values: [a]}]}]}}
        """;

    private readonly RegistryHarness _api = new();

    [Theory]
    [InlineData("allocation: {nodeSelector: null}", "immutable")]
    [InlineData("allocation: null, reservedFor: [{resource: pods, name: p, uid: u}]", "status.reservedFor")]
    [InlineData("devices: [{driver: gpu.test, pool: p, device: d9}]", "must be an allocated device")]
    public async Task An_inconsistent_status_is_refused(string status, string message)
    {
        await AllocateAsync();
        Assert.Contains(message, (await StatusAsync(status)).Demand(422).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Deallocation_drops_reports_and_admin_access_is_checked_at_allocation()
    {
        await AllocateAsync();
        (await StatusAsync(Report)).Demand(200);
        _api.Allows = question => question.Subresource != "driver";
        Assert.False((await StatusAsync("allocation: null")).Demand(200).Has("status.devices"));
        var refused = await StatusAsync(Allocation.Replace("d0", "d0, adminAccess: true", StringComparison.Ordinal));
        Assert.Contains("admin-access", refused.Demand(422).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("a", "gpu.test", Report, 200)]
    [InlineData("b", "gpu.test", Report, 422)]
    [InlineData("a", "other.test", Report, 422)]
    [InlineData("a", "gpu.test", "allocation: null", 422)]
    public async Task A_driver_reports_only_its_devices_on_its_node(string node, string driver, string status, int code)
    {
        await AllocateAsync();
        var extra = new Dictionary<string, IReadOnlyList<string>>
        {
            ["authentication.kubernetes.io/node-name"] = [node],
        };
        _api.User = new UserInfo("system:serviceaccount:default:driver", "", [], extra);
        _api.Allows = question =>
            question.Subresource == "status"
            || (question is { Subresource: "driver", Verb: "associated-node:patch" } && question.Name == driver);
        (await StatusAsync(status)).Demand(code);
    }

    [Theory]
    [InlineData("gpu.deviceclass.resource.k8s.io/devices")]
    [InlineData("requests.gpu.test/card")]
    [InlineData("requests.deviceclass.resource.kubernetes.io/gpu")]
    public async Task A_device_counts_once_against_a_quota(string limit)
    {
        const string Class = "{metadata: {name: gpu}, spec: {extendedResourceName: gpu.test/card}}";
        const string Pod = """
            metadata: {name: p}
            spec: {containers: [{name: c, image: i, resources: {limits: {gpu.test/card: 1}}}]}
            """;
        await _api.WithNamespaceAsync();
        (await _api.MakeAsync("/apis/resource.k8s.io/v1/deviceclasses", Class)).Demand(201);
        (await _api.MakeAsync(Core + "resourcequotas", $"metadata: {{name: q}}\nspec:\n  hard: {{{limit}: 2}}")).Demand(
            201
        );
        await _api.Registry.WaitUntilCurrentAsync("", "resourcequotas", TestContext.Current.CancellationToken);
        var uid = (await _api.MakeAsync(Core + "pods", Pod)).Demand(201).Text("metadata.uid");
        var owner = $"ownerReferences: [{{apiVersion: v1, kind: Pod, name: p, uid: {uid}, controller: true}}]";

        (await CreateAsync("name: c")).Demand(201);
        (await CreateAsync($"name: {DeviceClaims.ExtendedName(new() { Name = "p", Uid = uid })}, {owner}")).Demand(201);
        Assert.Contains(
            $"used: {limit}=2",
            (await CreateAsync($"name: more, {owner}")).Demand(403).Message,
            StringComparison.Ordinal
        );
    }

    public ValueTask DisposeAsync() => _api.DisposeAsync();

    private Task<Answer> CreateAsync(string metadata) =>
        _api.MakeAsync(
            Claims,
            $"metadata: {{{metadata}}}\n" + "spec: {devices: {requests: [{name: r, exactly: {deviceClassName: gpu}}]}}"
        );

    private Task<Answer> StatusAsync(string fields) =>
        _api.MergeAsync(
            Claims + "/c/status",
            System.Text.Encoding.UTF8.GetString(YamlDocuments.Parse($"status: {{{fields}}}").ToUtf8())
        );

    private async Task AllocateAsync()
    {
        await _api.WithNamespaceAsync();
        (await CreateAsync("name: c")).Demand(201);
        (await StatusAsync(Allocation)).Demand(200);
    }
}
