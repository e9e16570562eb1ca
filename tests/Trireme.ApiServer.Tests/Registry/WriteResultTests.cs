using Trireme.Api.Documents;
using Trireme.ApiServer.Registry;

namespace Trireme.ApiServer.Tests.Registry;

public sealed class WriteResultTests
{
    [Theory]
    [InlineData("""{"metadata":{"name":"a"}}""")]
    [InlineData("""{"spec":{"metadata":{}},"metadata":{"resourceVersion":"1","name":"a"},"kind":"metadata"}""")]
    [InlineData("""{"metadata":{"name":"a","annotations":{"}":"\"}]ü\\","b":"{"},"finalizers":[]},"data":{}}""")]
    public void A_response_from_the_stored_bytes_equals_the_serialized_object(string json)
    {
        var obj = ApiDocument.Parse(json);
        var stored = obj.ToStoredUtf8();
        obj.Metadata.ResourceVersion = "1234";
        var serialized = obj.ToUtf8();

        // A second serialization would include this field.
        obj["later"] = true;

        Assert.Equal(serialized, new WriteResult(obj, IsCreated: true, stored).ToUtf8());
    }

    [Fact]
    public async Task An_object_that_is_stored_in_another_version_is_returned_in_the_requested_one()
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        var created = await api.MakeAsync(
            "/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers",
            """
            metadata: {name: a}
            spec: {maxReplicas: 2, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: d}}
            """
        );

        Assert.Equal("autoscaling/v1", created.Demand(201).Text("apiVersion"));
    }
}
