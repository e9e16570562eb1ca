using System.Text.Json;

namespace Trireme.Fuzz.Engine;

/// <summary>Where a value stands in JSON.</summary>
/// <param name="Entry">Where its name begins; <paramref name="Start"/> if it has none.</param>
/// <param name="Start">Its first byte.</param>
/// <param name="End">Behind its last.</param>
internal readonly record struct JsonPlace(int Entry, int Start, int End);

/// <summary>An input of the corpus.</summary>
/// <param name="Bytes">The input.</param>
/// <param name="Cost">Stands for the time that it takes: what it allocates, which no other process disturbs.</param>
internal sealed record Sample(byte[] Bytes, long Cost)
{
    /// <summary>The cost of all times that it was picked.</summary>
    public long Spent { get; set; }

    /// <summary>Its values, as far as it is JSON.</summary>
    public List<JsonPlace> Places => field ??= PlacesOf(Bytes);

    public static List<JsonPlace> PlacesOf(byte[] json)
    {
        var (places, open, name) = (new List<JsonPlace>(), new Stack<(int Entry, int Start)>(), (int?)null);
        var reader = new Utf8JsonReader(json, new JsonReaderOptions { MaxDepth = int.MaxValue });
        try
        {
            while (reader.Read())
            {
                var start = (int)reader.TokenStartIndex;
                if (reader.TokenType is JsonTokenType.StartObject or JsonTokenType.StartArray)
                {
                    open.Push((name ?? start, start));
                }
                else if (reader.TokenType != JsonTokenType.PropertyName)
                {
                    var (entry, first) = reader.TokenType is JsonTokenType.EndObject or JsonTokenType.EndArray ? open.Pop() : (name ?? start, start);
                    places.Add(new(entry, first, (int)reader.BytesConsumed));
                }

                name = reader.TokenType == JsonTokenType.PropertyName ? start : null;
            }
        }
        catch (JsonException)
        {
            // What came before the mistake can be used.
        }

        return places;
    }
}
