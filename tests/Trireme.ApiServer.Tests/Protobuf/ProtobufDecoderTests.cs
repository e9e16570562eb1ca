using System.Text;
using Trireme.ApiServer.Protobuf;

namespace Trireme.ApiServer.Tests.Protobuf;

public sealed class ProtobufDecoderTests
{
    [Fact]
    public void A_config_map_becomes_its_json()
    {
        var metadata = Message((1, "x"), (3, "ns"), (11, Message((1, "app"), (2, "web"))));
        var body = Encoded("v1", "ConfigMap", Message((1, metadata), (2, Message((1, "a"), (2, "b"))), (2, Message((1, "c"), (2, "")))));
        Assert.Equal(
            """{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"x","namespace":"ns","labels":{"app":"web"}},"data":{"a":"b","c":""}}""",
            Encoding.UTF8.GetString(ProtobufDecoder.ToJson(body)));
    }

    [Fact]
    public void Embedded_messages_join_their_object_and_zero_pointers_stay()
    {
        // A Deployment with replicas 0, a volume (embedded source), a quantity, a port by name and a probe (embedded handler).
        var quantity = Message((1, "cpu"), (2, Message((1, "100m"))));
        var targetPort = Message((1, 1UL), (2, 0UL), (3, "http"));
        var probe = Message((1, Message((2, Message((1, "/healthz"), (2, targetPort))))), (2, 5UL));
        var container = Message((1, "c"), (8, Message((1, quantity))), (10, probe));
        var volume = Message((1, "v"), (2, Message((6, Message((1, "s"))))));
        var template = Message((1, Message()), (2, Message((1, volume), (2, container))));
        var spec = Message((1, 0UL), (3, template));
        var json = Encoding.UTF8.GetString(ProtobufDecoder.ToJson(Encoded("apps/v1", "Deployment", Message((1, Message((1, "web"))), (2, spec)))));
        Assert.Contains("\"replicas\":0", json, StringComparison.Ordinal);
        Assert.Contains("\"volumes\":[{\"name\":\"v\",\"secret\":{\"secretName\":\"s\"}}]", json, StringComparison.Ordinal);
        Assert.Contains("\"limits\":{\"cpu\":\"100m\"}", json, StringComparison.Ordinal);
        Assert.Contains("\"livenessProbe\":{\"initialDelaySeconds\":5,\"httpGet\":{\"path\":\"/healthz\",\"port\":\"http\"", json, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("")]
    [InlineData("{\"kind\":\"Pod\"}")]
    public void What_has_no_magic_prefix_is_refused(string text) =>
        Assert.Throws<FormatException>(() => ProtobufDecoder.ToJson(Encoding.UTF8.GetBytes(text)));

    [Fact]
    public void What_is_cut_off_or_unknown_is_refused()
    {
        var whole = Encoded("v1", "ConfigMap", Message((1, Message((1, "x")))));
        Assert.Throws<FormatException>(() => ProtobufDecoder.ToJson(whole.AsSpan(0, whole.Length - 1)));
        Assert.Throws<FormatException>(() => ProtobufDecoder.ToJson(Encoded("v1", "Nonsense", [])));
    }

    [Fact]
    public void Objects_within_objects_are_not_followed_without_end()
    {
        var nested = Enumerable.Range(0, 1100).Aggregate("{}"u8.ToArray(), (inner, _) => Encoded("apps/v1", "ControllerRevision", Message((2, Message((1, inner))))));
        Assert.Contains("nested too deeply", Assert.Throws<FormatException>(() => ProtobufDecoder.ToJson(nested)).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(253402300799UL, 2_000_000_000UL, "null")]
    [InlineData(0UL, 0x7FFF_FFFF_0000_03E8UL, "\"1970-01-01T00:00:00.000001Z\"")]
    public void Nanoseconds_lead_no_time_out_of_the_calendar(ulong seconds, ulong nanoseconds, string json) => Assert.Contains(
        $"\"renewTime\":{json}",
        Encoding.UTF8.GetString(ProtobufDecoder.ToJson(Encoded("coordination.k8s.io/v1", "Lease", Message((2, Message((4, Message((1, seconds), (2, nanoseconds))))))))),
        StringComparison.Ordinal);

    [Fact]
    public void A_number_that_JSON_does_not_have_is_refused()
    {
        byte[] maximum = [(9 << 3) | 1, .. BitConverter.GetBytes(double.NaN)];
        var definition = Encoded("apiextensions.k8s.io/v1", "CustomResourceDefinition", Message((2, Message((7, Message((4, Message((1, maximum)))))))));
        Assert.Equal("json: unsupported value: NaN", Assert.Throws<FormatException>(() => ProtobufDecoder.ToJson(definition)).Message);
    }

    private static byte[] Encoded(string apiVersion, string kind, byte[] raw) =>
        [.. "k8s\0"u8, .. Message((1, Message((1, apiVersion), (2, kind))), (2, raw))];

    private static byte[] Message(params (int Number, object Value)[] fields)
    {
        var bytes = new List<byte>();
        foreach (var (number, value) in fields)
        {
            if (value is ulong integer)
            {
                Varint(bytes, (ulong)number << 3);
                Varint(bytes, integer);
                continue;
            }

            var content = value as byte[] ?? Encoding.UTF8.GetBytes((string)value);
            Varint(bytes, ((ulong)number << 3) | 2);
            Varint(bytes, (ulong)content.Length);
            bytes.AddRange(content);
        }

        return [.. bytes];
    }

    private static void Varint(List<byte> bytes, ulong value)
    {
        while (value >= 0x80)
        {
            bytes.Add((byte)(value | 0x80));
            value >>= 7;
        }

        bytes.Add((byte)value);
    }
}
