using Trireme.Api.Timeline;
using Trireme.Primitives;

namespace Trireme.Controllers.Timeline;

/// <summary>Bounds and redacts the messages of entries. The API accepts a megabyte in each of their sources.</summary>
internal static class EntryText
{
    private const int MaxObservedLength = 2048;
    private const int MaxStoredLength = 400;

    /// <summary>Cheap enough for an informer's handler.</summary>
    public static string Truncate(string? text) => SecretPatterns.Truncate(text, MaxObservedLength);

    // Events expire after an hour, but the timeline keeps their text for a week and in another namespace.
    public static TimelineEntry Redact(TimelineEntry entry) =>
        entry with
        {
            Message = Shorten(SecretPatterns.RedactCredentials(SecretPatterns.RedactKeys(entry.Message))),
        };

    private static string Shorten(string text) =>
        text.Length <= MaxStoredLength ? text : string.Concat(text.EnumerateRunes().Take(MaxStoredLength - 1)) + "…";
}
