using System.Buffers;
using System.Buffers.Text;
using System.Formats.Cbor;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Cbor;

/// <summary>Makes JSON of CBOR, by Kubernetes' rules: what JSON cannot say is refused.</summary>
/// <remarks>No schema is needed. Go sends texts as byte strings, and marks real bytes with tag 22, which says that they are base64 in JSON.</remarks>
internal static class CborDecoder
{
    /// <summary>The JSON of exactly one data item.</summary>
    /// <exception cref="FormatException">It is malformed, too deep, or has a key twice or a value that JSON has not.</exception>
    /// <exception cref="ApiStatusException">413: the JSON is larger than a body may be.</exception>
    public static byte[] ToJson(ReadOnlyMemory<byte> cbor)
    {
        var output = new ArrayBufferWriter<byte>(cbor.Length + 256);
        try
        {
            var reader = new CborReader(cbor, new CborReaderOptions { ConformanceMode = CborConformanceMode.Lax, MaxDepth = JsonDepth.Read });
            using var json = new Utf8JsonWriter(output, DocumentWriter.Options);
            Copy(reader, json, later: null);
            if (reader.BytesRemaining > 0)
            {
                throw new FormatException($"cbor: {reader.BytesRemaining} bytes of extraneous data starting at index {cbor.Length - reader.BytesRemaining}");
            }
        }
        catch (Exception e) when (e is CborContentException or InvalidOperationException or OverflowException or ArgumentException)
        {
            throw new FormatException("cbor: " + (e is OverflowException ? "a number overflows int64" : e.Message), e);
        }

        return output.WrittenSpan.ToArray();
    }

    // The parameter "later" is the tag that says how byte strings within this item are written as text.
    private static void Copy(CborReader reader, Utf8JsonWriter json, CborTag? later)
    {
        if (json.BytesCommitted + json.BytesPending > JsonAnswer.MaxBodyBytes)
        {
            throw new ApiStatusException(ApiStatus.RequestEntityTooLarge($"limit is {JsonAnswer.MaxBodyBytes}"));
        }

        // Other tags, the one by which CBOR names itself among them, mean nothing.
        while (reader.PeekState() == CborReaderState.Tag)
        {
            if (reader.PeekTag() == CborTag.UnixTimeSeconds)
            {
                json.WriteStringValue(reader.ReadUnixTimeSeconds().ToString("yyyy-MM-dd'T'HH:mm:ss.FFFFFFF'Z'", CultureInfo.InvariantCulture));
                return;
            }

            later = reader.ReadTag() switch
            {
                CborTag.UnsignedBigNum or CborTag.NegativeBigNum => throw new FormatException("cbor: bignums are not allowed"),
                (CborTag.Base64UrlLaterEncoding or CborTag.Base64StringLaterEncoding or CborTag.Base16StringLaterEncoding) and var tag => tag,
                _ => later,
            };
        }

        switch (reader.PeekState())
        {
            case CborReaderState.StartMap or CborReaderState.StartArray when json.CurrentDepth >= JsonDepth.Intake:
                throw new FormatException($"cbor: exceeded max nested level {JsonDepth.Intake}");
            case CborReaderState.StartMap:
                CopyMap(reader, json, later);
                break;
            case CborReaderState.StartArray:
                reader.ReadStartArray();
                json.WriteStartArray();
                while (reader.PeekState() != CborReaderState.EndArray)
                {
                    Copy(reader, json, later);
                }

                reader.ReadEndArray();
                json.WriteEndArray();
                break;
            case CborReaderState.ByteString or CborReaderState.StartIndefiniteLengthByteString when later is not null:
                var bytes = reader.ReadByteString();
                json.WriteStringValue(later switch
                {
                    CborTag.Base64StringLaterEncoding => Convert.ToBase64String(bytes),
                    CborTag.Base64UrlLaterEncoding => Base64Url.EncodeToString(bytes),
                    _ => Convert.ToHexStringLower(bytes),
                });
                break;
            case CborReaderState.UnsignedInteger or CborReaderState.NegativeInteger:
                json.WriteNumberValue(reader.ReadInt64());
                break;
            case CborReaderState.HalfPrecisionFloat or CborReaderState.SinglePrecisionFloat or CborReaderState.DoublePrecisionFloat:
                json.WriteNumberValue(reader.ReadDouble() is var number && double.IsFinite(number) ? number : throw new FormatException("cbor: NaN and infinity are not allowed"));
                break;
            case CborReaderState.Boolean:
                json.WriteBooleanValue(reader.ReadBoolean());
                break;
            case CborReaderState.Null:
                reader.ReadNull();
                json.WriteNullValue();
                break;
            default:
                json.WriteStringValue(ReadText(reader) ?? throw new FormatException("cbor: simple values other than true, false and null are not allowed"));
                break;
        }
    }

    private static void CopyMap(CborReader reader, Utf8JsonWriter json, CborTag? later)
    {
        var keys = new HashSet<string>(StringComparer.Ordinal);
        reader.ReadStartMap();
        json.WriteStartObject();
        while (reader.PeekState() != CborReaderState.EndMap)
        {
            var key = ReadText(reader) ?? throw new FormatException("cbor: map keys must be strings");
            if (!keys.Add(key))
            {
                throw new FormatException($"cbor: found duplicate map key \"{key[..Math.Min(key.Length, 256)]}\" at map element index {keys.Count}");
            }

            json.WritePropertyName(key);
            Copy(reader, json, later);
        }

        reader.ReadEndMap();
        json.WriteEndObject();
    }

    /// <summary>Null when no string is next. Go's texts need not be UTF-8: in byte strings what is not becomes U+FFFD, as in Go's JSON.</summary>
    private static string? ReadText(CborReader reader) => reader.PeekState() switch
    {
        CborReaderState.ByteString => Encoding.UTF8.GetString(reader.ReadDefiniteLengthByteString().Span),
        CborReaderState.StartIndefiniteLengthByteString => Encoding.UTF8.GetString(reader.ReadByteString()),
        CborReaderState.TextString => reader.ReadDefiniteLengthTextStringBytes() is var text && Utf8.IsValid(text.Span)
            ? Encoding.UTF8.GetString(text.Span)
            : throw new FormatException("cbor: invalid UTF-8 string"),
        CborReaderState.StartIndefiniteLengthTextString => reader.ReadTextString(),
        _ => null,
    };
}
