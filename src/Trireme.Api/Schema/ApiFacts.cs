using System.Text.Json;

namespace Trireme.Api.Schema;

/// <summary>What is known of the built-in API: <c>Facts/api.json</c>, parsed once for all who read from it.</summary>
public static class ApiFacts
{
    /// <summary>The facts. The text stays in memory since types are read from it one by one.</summary>
    public static JsonElement Root { get; } = Load();

    /// <summary>A file of facts whose lines are words: the others by the first.</summary>
    internal static ILookup<string, string> Table(string file)
    {
        using var reader = new StreamReader(typeof(ApiFacts).Assembly.GetManifestResourceStream("Trireme.Api.Facts." + file)!);
        return reader.ReadToEnd().Split('\n').Select(line => line.Split(' ')).SelectMany(words => words[1..], (words, word) => (Key: words[0], word)).ToLookup(e => e.Key, e => e.word);
    }

    private static JsonElement Load()
    {
        using var stream = typeof(ApiFacts).Assembly.GetManifestResourceStream("Trireme.Api.Facts.api.json")
            ?? throw new InvalidOperationException("The assembly lacks its API facts");

        // Never disposed: elements live as long as the process.
        return JsonDocument.Parse(stream).RootElement;
    }
}
