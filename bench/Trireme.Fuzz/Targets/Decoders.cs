using System.Buffers;
using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.ApiServer.Cbor;
using Trireme.ApiServer.Protobuf;
using Trireme.ApiServer.Requests;
using Trireme.Dns.Wire;
using static Trireme.Fuzz.Engine.Target;

namespace Trireme.Fuzz.Targets;

/// <summary>What reads the bytes that strangers send.</summary>
internal static class Decoders
{
    private static readonly byte[] s_packet = new byte[ushort.MaxValue];

    public static void Json(byte[] input)
    {
        if (ApiDocument.TryParse(input, out var document, out _, duplicateFields: []))
        {
            var written = document.ToUtf8();
            Demand(ApiNode.DeepEquals(document.Root, Objects.Parse(written)), "JSON that was written reads the same");
            Demand(ObjectScanner.GetString(written, "metadata", "name") == document.Find("metadata", "name")?.AsString(), "the scanner finds what the tree has");
        }
    }

    public static void Yaml(byte[] input)
    {
        ApiDocument document;
        try
        {
            document = YamlDocuments.Parse(input, duplicateFields: []);
        }
        catch (ApiDocumentException)
        {
            return;
        }

        var json = Objects.Parse(document.ToUtf8());
        Demand(json is not null, "what was read of YAML is JSON");
        Demand(ApiNode.DeepEquals(json, YamlDocuments.Parse(YamlDocuments.ToYaml(json!)).Root), "YAML that was written reads the same");
    }

    public static void Protobuf(byte[] input)
    {
        if (Decoded(input) is not { } json || Objects.Parse(json) is not ApiObject first || Objects.KindOf(first) is not { } resource
            || ObjectDecoder.Decode(new ApiDocument(first), resource).Error is not null || Encoded(first.ToUtf8()) is not { } encoded)
        {
            return;
        }

        var second = ApiDocument.Parse(ProtobufDecoder.ToJson(encoded));
        Demand(ObjectDecoder.Decode(second, resource).Error is null && ApiNode.DeepEquals(first, second.Root), "Protobuf that was written reads the same");
    }

    public static byte[]? Encoded(byte[] json) => ProtobufKind.Find(ObjectScanner.GetString(json, "apiVersion"), ObjectScanner.GetString(json, "kind"))?.Encode(json);

    public static IEnumerable<byte[]> ProtobufSeeds() => Objects.OfEachKind().Select(Encoded).OfType<byte[]>();

    public static byte[]? GrowProtobuf(byte[] input, Random random, Func<string> word) => Decoded(input) is { } json && Objects.Grow(json, random, word) is { } grown ? Encoded(grown) : null;

    public static void Cbor(byte[] input)
    {
        byte[] json;
        try
        {
            json = CborDecoder.ToJson(input);
        }
        catch (Exception e) when (e is FormatException or ApiStatusException)
        {
            return;
        }

        // Whatever came in may have to go out again.
        if (json[0] == '{')
        {
            CborDecoder.ToJson(AsCbor(json));
        }
    }

    public static byte[] AsCbor(byte[] json)
    {
        var cbor = new ArrayBufferWriter<byte>();
        Demand(new CborEncoder(isWatch: false).Take(json, cbor) == json.Length, "a whole object is encoded whole");
        return cbor.WrittenSpan.ToArray();
    }

    /// <summary>The input is read as a query and as another server's answer, whose records then answer the query.</summary>
    public static void Dns(byte[] input)
    {
        var (request, records) = (new DnsRequest(), new List<DnsRecord>());
        if (input.Length >= DnsRequest.HeaderLength)
        {
            var reader = new DnsMessageReader(input);
            reader.TryReadQuestion(stackalloc byte[DnsName.MaxLength], out _, out _, out _);
            while (reader.TryReadRecord(out var position))
            {
                if (reader.TryCopy(position, out var record))
                {
                    records.Add(record!);
                }
            }
        }

        if (request.TryRead(input, isTcp: input.Length % 2 == 0, out var error))
        {
            var length = new DnsMessageWriter(s_packet, request).Write(error, authoritative: true, records, [], []);
            Demand(length <= request.MaxResponseSize, "an answer is no longer than the client takes");
            var answer = new DnsMessageReader(s_packet.AsSpan(0, length));
            _ = answer.QuestionCount > 0 && answer.TryReadQuestion(stackalloc byte[DnsName.MaxLength], out _, out _, out _);
            while (answer.TryReadRecord(out _))
            {
            }

            Demand(!answer.IsMalformed, "an answer can be read");
        }
    }

    private static byte[]? Decoded(byte[] input)
    {
        try
        {
            return ProtobufDecoder.ToJson(input);
        }
        catch (FormatException)
        {
            return null;
        }
    }
}
