using Trireme.Primitives;

namespace Trireme.Api.Documents;

/// <summary>Strict reading of the small files that people write for a command. Mistakes are <see cref="FormatException"/>s that name the field, in the API's words.</summary>
public static class FileFields
{
    private static readonly TimeSpan s_longest = TimeSpan.FromDays(7);

    /// <summary>A duration as Go writes them; null for anything else, and for more than a week.</summary>
    public static TimeSpan? DurationOf(string? text) => text is not null && GoDuration.TryParse(text, out var span) && span >= TimeSpan.Zero && span <= s_longest ? span : null;

    /// <summary>An object that has no fields but those that are known.</summary>
    public static ApiObject Fields(ApiNode? node, string what, params string[] known) => node switch
    {
        ApiObject fields when fields.Names.ToArray().Except(known).FirstOrDefault() is { } other => throw new FormatException($"unknown field \"{other}\": {what} has {string.Join(", ", known)}"),
        ApiObject fields => fields,
        _ => throw new FormatException($"{what} has the fields {string.Join(", ", known)}"),
    };

    /// <summary>Empty when the field is absent.</summary>
    public static ApiArray List(ApiObject parent, string field) => parent[field] is not { } value ? [] : value.AsArray() ?? throw Invalid(field, value, "must be a list");

    /// <summary>Null when the field is absent.</summary>
    public static int? Number(ApiObject parent, string field) => parent[field] is not { } value ? null : value.AsInt32() ?? throw Invalid(field, value, "must be a whole number");

    /// <summary>Null when the field is absent.</summary>
    public static TimeSpan? Duration(ApiObject parent, string field) =>
        parent[field] is not { } value ? null : DurationOf(value.AsString()) ?? throw Invalid(field, value, "must be a duration such as 90s, of a week at most");

    /// <summary>What is thrown for a value that cannot be.</summary>
    public static FormatException Invalid(string field, ApiNode value, string why) => new($"{field}: Invalid value: {value}: {why}");
}
