using System.Text;
using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.Validation;

/// <summary>One of <see cref="NameRules"/>: what is wrong with a text.</summary>
internal delegate IReadOnlyList<string> TextRule(string text);

/// <summary>Ends a validation that has found more than anybody reads.</summary>
internal sealed class EnoughErrorsException(List<FieldError> errors) : Exception
{
    public List<FieldError> Errors => errors;
}

/// <summary>A field that is being validated, there or not: its value, its path, and where complaints about it go. Checks return whether all is well.</summary>
/// <remarks>Most fields of most objects are scalars or absent. Looking at one allocates nothing: its path and schema are worked out when it is complained of.</remarks>
internal readonly struct Place
{
    private static readonly List<Place> s_none = [];
    private readonly FieldPath _path;
    private readonly SchemaNode? _schema;

    /// <summary>If not null, path and schema are those of the parent.</summary>
    private readonly string? _name;

    public Place(ApiNode? value, FieldPath path, SchemaNode? schema, List<FieldError> errors, EmulatedVersion version, string? name = null) =>
        (Value, _path, _schema, Errors, Version, _name) = (value, path, schema, errors, version, name);

    public ApiNode? Value { get; init; }

    public List<FieldError> Errors { get; init; }

    /// <summary>Whose rules apply.</summary>
    public EmulatedVersion Version { get; }

    public FieldPath Path => _name is null ? _path : _path.Child(_name);

    public SchemaNode? Schema => _name is null ? _schema : _schema?.Field(_name);

    /// <summary>Whether it is missing because it was given as an empty list or map.</summary>
    public bool WasEmpty { get; private init; }

    public bool IsSet => Value is not null;

    /// <summary>Whether it is missing, or a text or a list with nothing in it.</summary>
    public bool IsEmpty => Value is null or ApiArray { Count: 0 } || Value.AsString() == "";

    public bool IsTrue => Value?.AsBoolean() == true;

    public bool IsFalse => Value?.AsBoolean() == false;

    public string Text => Value?.AsString() ?? "";

    public long? Number => Value?.AsInt64();

    public decimal? Amount => IsSet && Quantity.TryParse(Text, out var amount) ? amount : null;

    /// <summary>Of a list or a map.</summary>
    public int Count => Value?.AsArray()?.Count ?? Value?.AsObject()?.Count ?? 0;

    public IEnumerable<string> Texts => Value?.AsArray()?.Strings ?? [];

    /// <summary>Of a list; not to be changed.</summary>
    public List<Place> Items => Value is ApiArray { Count: > 0 } list ? ItemsOf(list, this) : s_none;

    /// <summary>Of a map, each key as a text at the path of its value.</summary>
    public IEnumerable<(Place Key, Place Value)> Entries => Value is ApiObject map ? EntriesOf(map, this) : [];

    /// <summary>The value as messages print it.</summary>
    public ApiNode Shown => PrintedValue.Show(WasEmpty ? PrintedValue.Empty(Schema) : Value, Schema, _name is not null && _schema?.TryGetField(_name, out var known) == true && known.IsPointer);

    public Place this[string field] => Value?[field] is var value && value is ApiObject or ApiArray
        ? new(value, Path.Child(field), Schema?.Field(field), Errors, Version)
        : new(value, Path, Schema, Errors, Version, field) { WasEmpty = Value?.AsObject()?.WasEmpty(field) == true };

    public Place Key(string key) => new(Value?[key], Path.Key(key), Schema?.Items, Errors, Version);

    /// <summary>This value under another path: Kubernetes names some fields otherwise than they are written.</summary>
    public Place At(Place other) => new(Value, other.Path, Schema, Errors, Version) { WasEmpty = WasEmpty };

    /// <summary>Another value, printed as it is, under this path.</summary>
    public Place With(ApiNode? value) => new(value, _path, null, Errors, Version, _name);

    /// <summary>Those of some fields that are there.</summary>
    public List<string> Given(params ReadOnlySpan<string> fields)
    {
        var given = new List<string>();
        foreach (var field in fields)
        {
            if (Value?[field] is not null)
            {
                given.Add(field);
            }
        }

        return given;
    }

    public bool Require(string detail = "") => RequiredIf(IsEmpty, detail);

    public bool Require(TextRule rule) => Require() && Check(rule);

    public bool RequiredIf(bool isWrong, string detail = "") => !isWrong || Add(FieldError.Required(Path, detail));

    public bool InvalidIf(bool isWrong, string detail) => !isWrong || Add(FieldError.Invalid(Path, Shown, detail));

    public bool ForbiddenIf(bool isWrong, string detail) => !isWrong || Add(FieldError.Forbidden(Path, detail));

    /// <summary>It may not be there, or not in some case.</summary>
    public bool Forbid(string detail, bool when = true) => ForbiddenIf(when && IsSet, detail);

    public bool DuplicateIf(bool isWrong) => !isWrong || Add(FieldError.Duplicate(Path, Shown));

    public bool NotFoundIf(bool isWrong) => !isWrong || Add(FieldError.NotFound(Path, Shown));

    public bool UnsupportedIf(bool isWrong, params ReadOnlySpan<string> values) => !isWrong || Add(FieldError.NotSupported(Path, Shown, values.ToArray()));

    public bool OneOf(params ReadOnlySpan<string> values) => UnsupportedIf(IsSet && !values.Contains(Text), values);

    /// <summary>One of the values that its schema lists, if it lists any.</summary>
    public bool OneOfSchema() => !IsSet || Schema?.Enum is not { } values || values.Contains(Value!, ApiNodeComparer.Instance)
        || UnsupportedIf(true, [.. values.Select(v => v.AsString()!).Order(StringComparer.Ordinal)]);

    public bool Check(TextRule rule)
    {
        var problems = rule(Text);
        for (var i = 0; i < problems.Count; i++)
        {
            Add(FieldError.Invalid(Path, Text, problems[i]));
        }

        return problems.Count == 0;
    }

    public bool CheckIfSet(TextRule rule) => !IsSet || Check(rule);

    public bool NotNegative(string detail = Checks.NotNegative) => InvalidIf((Number ?? Amount) < 0, detail);

    public bool Positive(string detail = "must be greater than zero") => InvalidIf((Number ?? Amount) <= 0, detail);

    public bool Between(long least, long most) => !(Number < least || Number > most) || InvalidIf(true, $"must be between {least} and {most}, inclusive");

    public bool MaxItems(int most) => Count <= most || Add(FieldError.TooMany(Path, Count, most));

    public bool MaxBytes(int most) => Encoding.UTF8.GetByteCount(Text) <= most || Add(FieldError.TooLong(Path, most));

    /// <summary>Quantities are compared by their amounts.</summary>
    public bool Differs(Place other) => !AreSame(Value, other.Value, Schema);

    /// <summary>Some of its fields must be as they were.</summary>
    public void Keep(Place old, params ReadOnlySpan<string> fields)
    {
        foreach (var field in fields)
        {
            this[field].InvalidIf(this[field].Differs(old[field]), Checks.Immutable);
        }
    }

    /// <summary>Applies a rule to each of some fields that is there.</summary>
    public void Each(ReadOnlySpan<string> fields, Action<Place> rule)
    {
        foreach (var field in fields)
        {
            if (Value?[field] is not null)
            {
                rule(this[field]);
            }
        }
    }

    /// <summary>The items of this list that have the key of an earlier one.</summary>
    public List<Place> Repeated<T>(Func<Place, T> key) => Count < 2 ? s_none : [.. Items.GroupBy(key).SelectMany(same => same.Skip(1))];

    /// <summary>No two items of this list, or no two of their fields of a name, may be the same.</summary>
    public void RequireUnique(string? field = null)
    {
        foreach (var item in Repeated(item => (field is null ? item : item[field]).Text))
        {
            var key = field is null ? item : item[field];
            key.DuplicateIf(!key.IsEmpty);
        }
    }

    public bool Add(FieldError error)
    {
        Errors.Add(error);
        return FieldError.AreEnough(Errors) ? throw new EnoughErrorsException(Errors) : false;
    }

    private static bool AreSame(ApiNode? left, ApiNode? right, SchemaNode? schema) => ApiNode.DeepEquals(left, right) || (left, right, schema?.Kind) switch
    {
        (ApiScalar a, ApiScalar b, SchemaKind.Quantity) => Quantity.TryParse(a.Text, out var x) && Quantity.TryParse(b.Text, out var y) && x == y,
        (ApiArray a, ApiArray b, SchemaKind.List) => a.Count == b.Count && a.Zip(b).All(pair => AreSame(pair.First, pair.Second, schema!.Items)),
        (ApiObject a, ApiObject b, SchemaKind.Object or SchemaKind.Map) =>
            a.Count == b.Count && a.All(field => b.TryGetValue(field.Key, out var value) && AreSame(field.Value, value, schema!.Items ?? schema.Field(field.Key))),
        _ => false,
    };

    private static List<Place> ItemsOf(ApiArray items, Place list)
    {
        var places = new List<Place>(items.Count);
        foreach (var item in items)
        {
            places.Add(new(item, list.Path.Index(places.Count), list.Schema?.Items, list.Errors, list.Version));
        }

        return places;
    }

    private static IEnumerable<(Place, Place)> EntriesOf(ApiObject entries, Place map)
    {
        foreach (var (key, value) in entries)
        {
            var place = new Place(value, map.Path.Key(key), map.Schema?.Items, map.Errors, map.Version);
            yield return (place.With(key), place);
        }
    }
}
