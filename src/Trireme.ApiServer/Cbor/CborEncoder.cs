using System.Buffers;
using System.Formats.Cbor;
using System.Text.Json;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.ApiServer.Protobuf;

namespace Trireme.ApiServer.Cbor;

/// <summary>Makes CBOR of the JSON of one answer, piece by piece, as Kubernetes writes it: texts and keys as byte strings, the bytes of built-in kinds with tag 22.</summary>
/// <param name="isWatch">Whether the JSON is a row of events, not one document.</param>
internal sealed class CborEncoder(bool isWatch)
{
    private readonly CborWriter _writer = new(CborConformanceMode.Lax, convertIndefiniteLengthEncodings: true);
    private JsonReaderState _state = new(new JsonReaderOptions { MaxDepth = JsonDepth.Read, AllowMultipleValues = isWatch });
    private Place _root;
    private Place _field;

    /// <summary>Whether what was taken ends with the end of a document.</summary>
    public bool IsWhole { get; private set; } = true;

    /// <summary>Encodes all values that are there whole.</summary>
    /// <remarks>A list that is not there whole gets no length, nor do its items as an array: only one of them at a time has to be held.</remarks>
    /// <returns>How many bytes were taken; the others must come again, with more behind them.</returns>
    /// <exception cref="JsonException">It is no JSON.</exception>
    public int Take(ReadOnlySpan<byte> json, IBufferWriter<byte> output)
    {
        var reader = new Utf8JsonReader(json, isFinalBlock: false, _state);
        for (var before = reader; reader.Read(); before = reader)
        {
            var (start, depth, token) = ((int)reader.TokenStartIndex, reader.CurrentDepth, reader.TokenType);
            if (token is JsonTokenType.EndObject or JsonTokenType.EndArray)
            {
                output.Write([(byte)0xff]);
                IsWhole = depth == 0;
            }
            else if (token == JsonTokenType.PropertyName)
            {
                var next = 0;
                _field = _root.Below(reader.ValueSpan, ref next);
                WriteText(ref reader);
                MoveTo(output);
            }
            else if (reader.TrySkip())
            {
                var value = json[start..(int)reader.BytesConsumed];
                if (depth == 0)
                {
                    WriteDocument(value, isWatch);
                }
                else
                {
                    Write(value, _field);
                }

                MoveTo(output);
            }
            else if (!isWatch && (depth, token) is (0, JsonTokenType.StartObject) or (1, JsonTokenType.StartArray))
            {
                (_root, IsWhole) = (depth == 0 ? Place.Of(json[start..]) : _root, false);
                output.Write<byte>(depth == 0 ? [0xd9, 0xd9, 0xf7, 0xbf] : [0x9f]);
            }
            else
            {
                reader = before;
                break;
            }
        }

        _state = reader.CurrentState;
        return (int)reader.BytesConsumed;
    }

    private void MoveTo(IBufferWriter<byte> output)
    {
        output.Advance(_writer.Encode(output.GetSpan(_writer.BytesWritten)));
        _writer.Reset();
    }

    // Clients know CBOR by this tag, also that of the object within an event.
    private void WriteDocument(ReadOnlySpan<byte> json, bool isEvent)
    {
        _writer.WriteTag(CborTag.SelfDescribeCbor);
        if (!isEvent)
        {
            Write(json, Place.Of(json));
            return;
        }

        _writer.WriteStartMap(2);
        _writer.WriteByteString("type"u8);
        Write(ObjectScanner.GetRaw(json, "type"), default);
        _writer.WriteByteString("object"u8);
        WriteDocument(ObjectScanner.GetRaw(json, "object"), isEvent: false);
        _writer.WriteEndMap();
    }

    private void Write(ReadOnlySpan<byte> json, Place place)
    {
        var reader = new Utf8JsonReader(json, new JsonReaderOptions { MaxDepth = JsonDepth.Read });
        reader.Read();
        Write(ref reader, place);
    }

    private void Write(ref Utf8JsonReader reader, Place place)
    {
        switch (reader.TokenType)
        {
            case JsonTokenType.StartObject:
                _writer.WriteStartMap(null);
                for (var next = 0; reader.Read() && reader.TokenType == JsonTokenType.PropertyName;)
                {
                    var below = place.Below(reader.ValueSpan, ref next);
                    WriteText(ref reader);
                    reader.Read();
                    Write(ref reader, below);
                }

                _writer.WriteEndMap();
                break;
            case JsonTokenType.StartArray:
                _writer.WriteStartArray(null);
                while (reader.Read() && reader.TokenType != JsonTokenType.EndArray)
                {
                    Write(ref reader, place);
                }

                _writer.WriteEndArray();
                break;
            case JsonTokenType.String when place.IsBytes && reader.TryGetBytesFromBase64(out var bytes):
                _writer.WriteTag(CborTag.Base64StringLaterEncoding);
                _writer.WriteByteString(bytes);
                break;
            case JsonTokenType.String:
                WriteText(ref reader);
                break;
            case JsonTokenType.Number when reader.TryGetInt64(out var whole):
                _writer.WriteInt64(whole);
                break;
            case JsonTokenType.Number:
                // Clients refuse infinity, and with it the whole list.
                _writer.WriteDouble(Math.Clamp(reader.GetDouble(), double.MinValue, double.MaxValue));
                break;
            case JsonTokenType.True or JsonTokenType.False:
                _writer.WriteBoolean(reader.GetBoolean());
                break;
            default:
                _writer.WriteNull();
                break;
        }
    }

    private void WriteText(ref Utf8JsonReader reader)
    {
        if (!reader.ValueIsEscaped)
        {
            _writer.WriteByteString(reader.ValueSpan);
            return;
        }

        var plain = ArrayPool<byte>.Shared.Rent(reader.ValueSpan.Length);
        _writer.WriteByteString(plain.AsSpan(0, reader.CopyString(plain)));
        ArrayPool<byte>.Shared.Return(plain);
    }

    /// <summary>What the facts of a built-in kind say of a value, or of each item of an array. The default knows nothing, as of custom resources.</summary>
    private readonly record struct Place(MessageLayout? Message, bool IsBytes, bool IsMap)
    {
        /// <summary>Of an object, of which the beginning will do.</summary>
        public static Place Of(ReadOnlySpan<byte> json)
        {
            try
            {
                return new(ProtobufKind.Find(ObjectScanner.GetString(json, "apiVersion"), ObjectScanner.GetString(json, "kind"))?.Layout, false, false);
            }
            catch (JsonException)
            {
                // An extension server's list that names its kind behind its items. Clients read base64 in place of bytes too.
                return default;
            }
        }

        public Place Below(ReadOnlySpan<byte> name, ref int next) =>
            IsMap ? this with { IsMap = false }
            : Message?.Find(name, ref next) is { } field ? new(field.Form == ValueForm.Message ? field.Message : null, field.Form == ValueForm.Bytes, field.IsMap)
            : default;
    }
}
