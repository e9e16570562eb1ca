using Trireme.Api.Documents;

namespace Trireme.Api.Validation;

/// <summary>A field that is being validated, there or not: its value, its path, and where complaints about it go.</summary>
internal readonly record struct Place(ApiNode? Value, FieldPath Path, List<FieldError> Errors)
{
    public bool IsSet => Value is not null;

    /// <summary>Whether it is missing, or a text or a list with nothing in it.</summary>
    public bool IsEmpty => Value is null or ApiArray { Count: 0 } || Value.AsString() == "";

    public string Text => Value?.AsString() ?? "";

    /// <summary>Of a list.</summary>
    public List<Place> Items
    {
        get
        {
            var list = this;
            return [.. (Value?.AsArray() ?? []).Select((item, index) => list with { Value = item, Path = list.Path.Index(index) })];
        }
    }

    public Place this[string field] => new(Value?[field], Path.Child(field), Errors);

    public static Place Of(ApiDocument document, List<FieldError> errors) => new(document.Root, FieldPath.Root, errors);

    /// <returns>Whether it is not empty.</returns>
    public bool Require(string detail = "") => RequiredIf(IsEmpty, detail);

    /// <returns>Whether all is well; so do the others.</returns>
    public bool RequiredIf(bool isWrong, string detail = "") => !isWrong || Add(FieldError.Required(Path, detail));

    public bool InvalidIf(bool isWrong, string detail) => !isWrong || Add(FieldError.Invalid(Path, Value ?? "", detail));

    public bool ForbiddenIf(bool isWrong, string detail) => !isWrong || Add(FieldError.Forbidden(Path, detail));

    /// <summary>The schema's own set of values may have refused it already, in other words.</summary>
    public bool OneOf(params string[] values)
    {
        var path = Path.ToString();
        Errors.RemoveAll(e => e.Type == FieldErrorType.NotSupported && e.Field == path);
        return !IsSet || values.Contains(Text) || Add(FieldError.NotSupported(Path, Value, values));
    }

    /// <summary>Its text must be as one of <see cref="NameRules"/> wants it.</summary>
    public void Check(Func<string, IReadOnlyList<string>> rule) => MetadataValidation.Report(rule(Text), Path, Text, Errors);

    /// <summary>No two items of this list, or no two of their fields of a name, may be the same.</summary>
    public void RequireUnique(string? field = null) => Errors.AddRange(Items.Select(item => field is null ? item : item[field]).Where(item => !item.IsEmpty)
        .GroupBy(item => item.Text).SelectMany(same => same.Skip(1)).Select(item => FieldError.Duplicate(item.Path, item.Value)));

    public bool Add(FieldError error)
    {
        Errors.Add(error);
        return false;
    }
}
