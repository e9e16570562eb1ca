using System.Net;
using System.Text;
using Trireme.Api.Documents;
using Trireme.Storage.InMemory;
using Trireme.TestKit;

namespace Trireme.ApiServer.Tests.Pipeline;

/// <summary>What the server itself says of objects, and in answers that it does not store.</summary>
public sealed class OwnConditionsTests : IAsyncDisposable
{
    private const string Flows = "/apis/flowcontrol.apiserver.k8s.io/v1/";

    private readonly InMemoryStore _store = new();
    private readonly HostHarness _harness = new();

    public async ValueTask DisposeAsync()
    {
        await _harness.DisposeAsync();
        await _store.DisposeAsync();
    }

    [Fact]
    public async Task A_flow_schema_dangles_while_its_level_is_missing()
    {
        using var admin = _harness.Admin(await _harness.StartAsync(_store));
        await MakeAsync(admin, Flows + "flowschemas", """{"metadata":{"name":"f"},"spec":{"priorityLevelConfiguration":{"name":"l"}}}""");
        await DanglesAsync("True");
        await MakeAsync(admin, Flows + "prioritylevelconfigurations", """{"metadata":{"name":"l"},"spec":{"type":"Limited","limited":{"limitResponse":{"type":"Reject"}}}}""");
        await DanglesAsync("False");
        (await admin.DeleteAsync(Flows + "prioritylevelconfigurations/l")).EnsureSuccessStatusCode();
        await DanglesAsync("True");

        Task DanglesAsync(string status) => Eventually.HoldsAsync(async () => await ConditionAsync(admin, Flows + "flowschemas/f") == ("Dangling", status), $"Dangling is {status}");
    }

    [Fact]
    public async Task The_range_of_services_is_ready_when_the_server_is()
    {
        using var admin = _harness.Admin(await _harness.StartAsync(_store));

        Assert.Equal(("Ready", "True"), await ConditionAsync(admin, "/apis/networking.k8s.io/v1/servicecidrs/kubernetes"));
    }

    [Fact]
    public async Task A_review_names_the_owner_of_its_question_and_no_other()
    {
        using var admin = _harness.Admin(await _harness.StartAsync(_store));
        var review = await MakeAsync(admin, "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews?fieldManager=me", """
            {"metadata":{"managedFields":[{"manager":"made-up","operation":"Update","apiVersion":"v1","fieldsType":"FieldsV1","fieldsV1":{"f:x":{}}}]},
            "spec":{"resourceAttributes":{"verb":"get"}}}
            """);

        Assert.Equal("me", Assert.Single(review.Find("metadata", "managedFields")!.AsArray()!)["manager"]?.AsString());
    }

    [Fact]
    public async Task The_log_of_a_pod_without_a_node_is_nothing_but_its_options_are_checked()
    {
        const string Pods = "/api/v1/namespaces/default/pods";
        using var admin = _harness.Admin(await _harness.StartAsync(_store));
        await MakeAsync(admin, "/api/v1/namespaces/default/serviceaccounts", """{"metadata":{"name":"a"}}""");
        await MakeAsync(admin, Pods, """{"metadata":{"name":"p"},"spec":{"serviceAccountName":"a","containers":[{"name":"c","image":"i"}]}}""");

        Assert.Equal(HttpStatusCode.NoContent, (await admin.GetAsync(Pods + "/p/log?tailLines=0")).StatusCode);
        Assert.Equal(HttpStatusCode.UnprocessableEntity, (await admin.GetAsync(Pods + "/p/log?tailLines=-1")).StatusCode);
    }

    private static async Task<ApiNode> MakeAsync(HttpClient client, string path, string json)
    {
        using var body = new StringContent(json, Encoding.UTF8, "application/json");
        return ApiNode.Parse(await (await client.PostAsync(path, body)).EnsureSuccessStatusCode().Content.ReadAsStringAsync());
    }

    private static async Task<(string? Type, string? Status)> ConditionAsync(HttpClient client, string path)
    {
        var condition = ApiNode.Parse(await client.GetStringAsync(path)).Find("status", "conditions")?[0];
        return (condition?["type"]?.AsString(), condition?["status"]?.AsString());
    }
}
