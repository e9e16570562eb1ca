using System.Text;
using System.Text.Json;
using Trireme.Api;
using Trireme.Api.Schema;
using Trireme.ApiServer.Protobuf;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Tests.Protobuf;

public sealed class ProtobufEncoderTests
{
    [Fact]
    public void Objects_of_every_kind_come_back_as_they_were()
    {
        var options = new JsonDocumentOptions { MaxDepth = JsonDepth.Read };
        Assert.True(RandomObjects.Kinds.Count() > 100);
        foreach (var kind in RandomObjects.Kinds)
        {
            for (var seed = 0; seed < 10; seed++)
            {
                var json = Encoding.UTF8.GetBytes(new RandomObjects(seed).Of(kind).ToJsonString());
                var encoded = ProtobufAnswer.Encode(json);
                Assert.True(encoded is not null, $"{kind} of seed {seed} is not encoded");
                using var before = JsonDocument.Parse(json, options);
                using var after = JsonDocument.Parse(ProtobufDecoder.ToJson(encoded), options);
                Assert.True(JsonElement.DeepEquals(before.RootElement, after.RootElement), $"{kind} of seed {seed} has changed");
            }
        }
    }

    [Fact]
    public void Every_stored_resource_has_its_kind_and_its_list() => Assert.DoesNotContain(
        BuiltInResources.All.Where(r => r.Verbs.Contains("watch")),
        r => ProtobufKind.Find(r.ApiVersion, r.Kind) is null || ProtobufKind.Find(r.ApiVersion, r.ListKind) is null);

    /// <summary>Bytes worked out from the definitions of the messages: a mistake that the decoder shares would survive a round trip.</summary>
    [Theory]
    [InlineData("apps.v1.DeploymentSpec", """{"replicas":0}""", "0800")]
    [InlineData("apps.v1.DeploymentSpec", """{"replicas":null}""", "")]
    [InlineData("apps.v1.DeploymentSpec", """{"replicas":-1}""", "08FFFFFFFFFFFFFFFFFF01")]
    [InlineData("apps.v1.RollingUpdateDeployment", """{"maxUnavailable":0,"maxSurge":"5%"}""", "0A0408001000" + "120608011A023525")]
    [InlineData("core.v1.ResourceRequirements", """{"limits":{"a":2,"b":null}}""", "0A080A016112030A0132" + "0A050A01621200")]
    [InlineData("core.v1.Secret", """{"kind":"Secret","data":{"a":"\u002Bw==","b":""}}""", "12060A01611201FB" + "12050A01621200")]
    [InlineData("core.v1.Probe", """{"exec":{},"periodSeconds":1}""", "0A020A00" + "2001")]
    [InlineData("core.v1.PodSecurityContext", """{"supplementalGroups":[1,300]}""", "2001" + "20AC02")]
    [InlineData("meta.v1.ObjectMeta", """{"creationTimestamp":"1970-01-01T01:00:01.5+01:00"}""", "42020801")]
    [InlineData("meta.v1.ObjectMeta", """{"deletionTimestamp":"1970-01-01T00:00:00Z"}""", "4A020800")]
    [InlineData("coordination.v1.LeaseSpec", """{"renewTime":"1970-01-01T00:00:02.000001Z"}""", "2205080210E807")]
    [InlineData("meta.v1.ManagedFieldsEntry", """{"fieldsV1":{}}""", "3A040A027B7D")]
    [InlineData("authentication.v1.UserInfo", """{"extra":{"a":["b"]}}""", "22080A016112030A0162")]
    [InlineData("apiextensions.v1.JSONSchemaProps", """{"additionalProperties":{}}""", "F2010408011200")]
    [InlineData("apiextensions.v1.JSONSchemaProps", """{"default":"a","enum":[null,1]}""", "42050A03226122" + "A20100" + "A201030A0131")]
    public void Values_are_written_as_go_reads_them(string type, string json, string expected)
    {
        using var wire = new WireWriter();
        Assert.True(ProtobufEncoder.TryWriteFields(wire, MessageLayout.Of(type), Encoding.UTF8.GetBytes(json)));
        Assert.Equal(expected, Convert.ToHexString(wire.Written));
    }

    [Theory]
    [InlineData("core.v1.PodSpec", """{"ofALaterVersion":1}""")]
    [InlineData("core.v1.PodSpec", """{"nodeName":1}""")]
    [InlineData("core.v1.PodSpec", """{"nodeName":"\ud800"}""")]
    [InlineData("core.v1.PodSpec", """{"priority":2147483648}""")]
    [InlineData("core.v1.PodSpec", """{"priority":1.5}""")]
    [InlineData("core.v1.PodSpec", """{"hostPID":"true"}""")]
    [InlineData("core.v1.PodSpec", """{"containers":{}}""")]
    [InlineData("core.v1.PodSpec", """{"nodeSelector":[]}""")]
    [InlineData("core.v1.PodSpec", """{"affinity":"a"}""")]
    [InlineData("core.v1.PodSpec", """{"overhead":{"cpu":" 1"}}""")]
    [InlineData("core.v1.PodSpec", """{"nodeName":"a" """)]
    [InlineData("core.v1.Secret", """{"data":{"a":"*"}}""")]
    [InlineData("meta.v1.ObjectMeta", """{"creationTimestamp":"2026-01-01T00:00:00"}""")]
    [InlineData("meta.v1.ObjectMeta", """{"creationTimestamp":"0000-01-01T00:00:00Z"}""")]
    [InlineData("meta.v1.Table", """{"rows":[]}""")]
    [InlineData("metrics.v1beta1.NodeMetrics", """{"window":"1s"}""")]
    public void What_the_message_cannot_say_is_not_encoded(string type, string json)
    {
        using var wire = new WireWriter();
        Assert.False(ProtobufEncoder.TryWriteFields(wire, MessageLayout.Of(type), Encoding.UTF8.GetBytes(json)));
    }

    /// <summary>The audit log reads answers back.</summary>
    [Fact]
    public void Deep_json_in_a_message_comes_back_and_broken_json_is_refused()
    {
        var json = $$"""{"kind":"ControllerRevision","apiVersion":"apps/v1","data":{{new string('[', 200)}}{{new string(']', 200)}}}""";
        var encoded = ProtobufAnswer.Encode(Encoding.UTF8.GetBytes(json))!;

        Assert.Equal(json, Encoding.UTF8.GetString(ProtobufDecoder.ToJson(encoded)));
        encoded[^1] = (byte)'}';
        Assert.Throws<FormatException>(() => ProtobufDecoder.ToJson(encoded));
    }

    [Fact]
    public void A_kind_of_another_group_is_not_taken_for_a_built_in_one() => Assert.Null(ProtobufAnswer.Encode("""{"apiVersion":"example.com/v1","kind":"Status"}"""u8));

    [Fact]
    public void Encoding_allocates_nothing()
    {
        var json = Encoding.UTF8.GetBytes(new RandomObjects(1).Of("core.v1.PodList").ToJsonString());
        var kind = ProtobufKind.Find("v1", "PodList")!;
        using var wire = new WireWriter();
        long Allocated()
        {
            var before = GC.GetAllocatedBytesForCurrentThread();
            wire.Clear();
            kind.TryWrite(wire, json);
            return GC.GetAllocatedBytesForCurrentThread() - before;
        }

        Assert.Equal(0, new[] { Allocated(), Allocated(), Allocated() }.Min());
    }
}
