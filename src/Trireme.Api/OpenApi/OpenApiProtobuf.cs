using System.Buffers;
using System.Text;
using System.Text.Json;

namespace Trireme.Api.OpenApi;

/// <summary>
/// The version 2 document in the Protobuf form of gnostic's <c>openapi.v2</c>. Go clients ask for it and read nothing else: kubectl 1.32 and helm validate by it
/// when version 3 could not be had.
/// </summary>
internal static class OpenApiProtobuf
{
    private enum Shape
    {
        Text,
        Flag,
        Integer,
        Number,

        /// <summary>Any JSON value, carried as YAML.</summary>
        Any,

        /// <summary>A list of such values, one field each.</summary>
        EachOfAny,
        Message,

        /// <summary>An object whose members are messages with a name (1) and a value (2).</summary>
        Map,
        Parameter,
    }

    /// <param name="Shape">What the JSON value is.</param>
    /// <param name="Path">Number of the field, and those of the messages with a single field that stand between it and the value.</param>
    /// <param name="Content">The message's fields; of a map, those of its values.</param>
    private readonly record struct Field(Shape Shape, int[] Path, Func<Message>? Content = null)
    {
        /// <summary>Numbers between a map's value and its message.</summary>
        public int[] ValuePath { get; init; } = [];
    }

    private sealed record Message(int Extensions, Dictionary<string, Field> Fields);

    private static readonly Message s_schema = new(31, new(StringComparer.Ordinal)
    {
        ["$ref"] = new(Shape.Text, [1]),
        ["format"] = new(Shape.Text, [2]),
        ["title"] = new(Shape.Text, [3]),
        ["description"] = new(Shape.Text, [4]),
        ["default"] = new(Shape.Any, [5]),
        ["multipleOf"] = new(Shape.Number, [6]),
        ["maximum"] = new(Shape.Number, [7]),
        ["exclusiveMaximum"] = new(Shape.Flag, [8]),
        ["minimum"] = new(Shape.Number, [9]),
        ["exclusiveMinimum"] = new(Shape.Flag, [10]),
        ["maxLength"] = new(Shape.Integer, [11]),
        ["minLength"] = new(Shape.Integer, [12]),
        ["pattern"] = new(Shape.Text, [13]),
        ["maxItems"] = new(Shape.Integer, [14]),
        ["minItems"] = new(Shape.Integer, [15]),
        ["uniqueItems"] = new(Shape.Flag, [16]),
        ["maxProperties"] = new(Shape.Integer, [17]),
        ["minProperties"] = new(Shape.Integer, [18]),
        ["required"] = new(Shape.Text, [19]),
        ["enum"] = new(Shape.EachOfAny, [20]),
        ["additionalProperties"] = new(Shape.Message, [21, 1], () => s_schema!),
        ["type"] = new(Shape.Text, [22, 1]),
        ["items"] = new(Shape.Message, [23, 1], () => s_schema!),
        ["properties"] = new(Shape.Map, [25, 1], () => s_schema!),
    });

    private static readonly Message s_bodyParameter = new(6, new(StringComparer.Ordinal)
    {
        ["description"] = new(Shape.Text, [1]),
        ["name"] = new(Shape.Text, [2]),
        ["in"] = new(Shape.Text, [3]),
        ["required"] = new(Shape.Flag, [4]),
        ["schema"] = new(Shape.Message, [5], () => s_schema),
    });

    private static readonly Message s_queryParameter = new(23, new(StringComparer.Ordinal)
    {
        ["required"] = new(Shape.Flag, [1]),
        ["in"] = new(Shape.Text, [2]),
        ["description"] = new(Shape.Text, [3]),
        ["name"] = new(Shape.Text, [4]),
        ["type"] = new(Shape.Text, [6]),
        ["uniqueItems"] = new(Shape.Flag, [20]),
    });

    private static readonly Message s_pathParameter = new(22, new(StringComparer.Ordinal)
    {
        ["required"] = new(Shape.Flag, [1]),
        ["in"] = new(Shape.Text, [2]),
        ["description"] = new(Shape.Text, [3]),
        ["name"] = new(Shape.Text, [4]),
        ["type"] = new(Shape.Text, [5]),
        ["uniqueItems"] = new(Shape.Flag, [19]),
    });

    private static readonly Message s_response = new(5, new(StringComparer.Ordinal)
    {
        ["description"] = new(Shape.Text, [1]),
        ["schema"] = new(Shape.Message, [2, 1], () => s_schema),
    });

    private static readonly Message s_operation = new(13, new(StringComparer.Ordinal)
    {
        ["tags"] = new(Shape.Text, [1]),
        ["description"] = new(Shape.Text, [3]),
        ["operationId"] = new(Shape.Text, [5]),
        ["produces"] = new(Shape.Text, [6]),
        ["consumes"] = new(Shape.Text, [7]),
        ["parameters"] = new(Shape.Parameter, [8, 1]),
        ["responses"] = new(Shape.Map, [9, 1], () => s_response) { ValuePath = [1] },
    });

    private static readonly Message s_pathItem = new(10, new(StringComparer.Ordinal)
    {
        ["get"] = new(Shape.Message, [2], () => s_operation),
        ["put"] = new(Shape.Message, [3], () => s_operation),
        ["post"] = new(Shape.Message, [4], () => s_operation),
        ["delete"] = new(Shape.Message, [5], () => s_operation),
        ["options"] = new(Shape.Message, [6], () => s_operation),
        ["head"] = new(Shape.Message, [7], () => s_operation),
        ["patch"] = new(Shape.Message, [8], () => s_operation),
        ["parameters"] = new(Shape.Parameter, [9, 1]),
    });

    private static readonly Message s_info = new(7, new(StringComparer.Ordinal)
    {
        ["title"] = new(Shape.Text, [1]),
        ["version"] = new(Shape.Text, [2]),
    });

    private static readonly Message s_document = new(16, new(StringComparer.Ordinal)
    {
        ["swagger"] = new(Shape.Text, [1]),
        ["info"] = new(Shape.Message, [2], () => s_info),
        ["paths"] = new(Shape.Map, [8, 2], () => s_pathItem),
        ["definitions"] = new(Shape.Map, [9, 1], () => s_schema),
    });

    /// <summary>Turns the version 2 document from JSON into Protobuf.</summary>
    public static byte[] FromJson(ReadOnlyMemory<byte> utf8)
    {
        using var json = JsonDocument.Parse(utf8);
        var writer = new WireWriter();
        writer.Write(json.RootElement, s_document);
        return writer.ToArray();
    }

    /// <summary>Writes messages inside messages: the length of an inner one stands before it, so each depth has a buffer of its own.</summary>
    private sealed class WireWriter
    {
        private readonly List<ArrayBufferWriter<byte>> _buffers = [new(4 * 1024 * 1024)];
        private int _depth;

        private ArrayBufferWriter<byte> Output => _buffers[_depth];

        public byte[] ToArray() => Output.WrittenSpan.ToArray();

        public void Write(JsonElement value, Message message)
        {
            foreach (var member in value.EnumerateObject())
            {
                if (message.Fields.TryGetValue(member.Name, out var field))
                {
                    Write(member.Value, field);
                }
                else if (member.Name.StartsWith("x-", StringComparison.Ordinal))
                {
                    Nested([message.Extensions], (Self: this, Member: member), static s =>
                    {
                        s.Self.Text(1, s.Member.Name);
                        s.Self.Nested([2], s, static inner => inner.Self.Text(2, inner.Member.Value.GetRawText()));
                    });
                }
            }
        }

        private void Write(JsonElement value, Field field)
        {
            if (field.Shape == Shape.Map)
            {
                Map(value, field);
            }
            else if (value.ValueKind == JsonValueKind.Array && field.Path.Length > 1 && field.Shape == Shape.Text)
            {
                // Several values inside one message, as the types of a schema.
                Nested(field.Path.AsSpan(..^1), (Self: this, value, Number: field.Path[^1]), static s =>
                {
                    foreach (var item in s.value.EnumerateArray())
                    {
                        s.Self.Text(s.Number, item.GetString()!);
                    }
                });
            }
            else if (value.ValueKind == JsonValueKind.Array && field.Shape != Shape.Any)
            {
                foreach (var item in value.EnumerateArray())
                {
                    Single(item, field);
                }
            }
            else
            {
                Single(value, field);
            }
        }

        private void Single(JsonElement value, Field field)
        {
            var (self, number) = (this, field.Path[^1]);
            switch (field.Shape)
            {
                case Shape.Message:
                    Nested(field.Path, (self, value, field), static s => s.self.Write(s.value, s.field.Content!()));
                    break;
                case Shape.Parameter:
                    var (choice, message) = value.GetProperty("in").GetString() switch
                    {
                        "body" => ((int[])[1], s_bodyParameter),
                        "path" => ([2, 4], s_pathParameter),
                        _ => ([2, 3], s_queryParameter),
                    };
                    Nested([.. field.Path, .. choice], (self, value, message), static s => s.self.Write(s.value, s.message));
                    break;
                case Shape.Any or Shape.EachOfAny:
                    Nested(field.Path, (self, value), static s => s.self.Text(2, s.value.GetRawText()));
                    break;
                default:
                    Nested(field.Path.AsSpan(..^1), (self, value, field.Shape, number), static s => s.self.Scalar(s.number, s.value, s.Shape));
                    break;
            }
        }

        private void Map(JsonElement value, Field field)
        {
            // The members stand side by side in one message.
            Nested(field.Path.AsSpan(..^1), (Self: this, value, field), static map =>
            {
                foreach (var member in map.value.EnumerateObject())
                {
                    map.Self.Nested([map.field.Path[^1]], (map.Self, member, map.field), static s =>
                    {
                        s.Self.Text(1, s.member.Name);
                        s.Self.Nested([2, .. s.field.ValuePath], s, static inner => inner.Self.Write(inner.member.Value, inner.field.Content!()));
                    });
                }
            });
        }

        private void Scalar(int number, JsonElement value, Shape shape)
        {
            switch (shape)
            {
                case Shape.Text:
                    Text(number, value.GetString()!);
                    break;
                case Shape.Flag:
                    Varint((ulong)number << 3);
                    Varint(value.GetBoolean() ? 1UL : 0);
                    break;
                case Shape.Integer:
                    Varint((ulong)number << 3);
                    Varint((ulong)(long)value.GetDouble());
                    break;
                default:
                    Varint(((ulong)number << 3) | 1);
                    BitConverter.TryWriteBytes(Output.GetSpan(8), value.GetDouble());
                    Output.Advance(8);
                    break;
            }
        }

        private void Text(int number, string text)
        {
            Varint(((ulong)number << 3) | 2);
            Varint((ulong)Encoding.UTF8.GetByteCount(text));
            Encoding.UTF8.GetBytes(text, Output);
        }

        private void Nested<T>(ReadOnlySpan<int> path, T state, Action<T> write)
        {
            if (path.IsEmpty)
            {
                write(state);
                return;
            }

            if (++_depth == _buffers.Count)
            {
                _buffers.Add(new ArrayBufferWriter<byte>());
            }

            Nested(path[1..], state, write);
            var content = Output;
            _depth--;
            Varint(((ulong)path[0] << 3) | 2);
            Varint((ulong)content.WrittenCount);
            Output.Write(content.WrittenSpan);
            content.ResetWrittenCount();
        }

        private void Varint(ulong value)
        {
            var span = Output.GetSpan(10);
            var length = 0;
            for (; value >= 0x80; value >>= 7)
            {
                span[length++] = (byte)(value | 0x80);
            }

            span[length++] = (byte)value;
            Output.Advance(length);
        }
    }
}
