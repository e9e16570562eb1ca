using System.Globalization;
using System.Text.Json;
using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.Validation;

/// <summary>Checks a custom resource against its structural schema, in the words of Kubernetes: <c>spec.size in body must be of type integer: "string"</c>.</summary>
/// <remarks>What an update leaves as it was is not refused, whatever the schema has become (KEP-4008). CEL is for <see cref="SchemaRules"/>.</remarks>
public static class StructuralValidator
{
    /// <summary>Everything that is wrong with a value of a given type.</summary>
    public static IReadOnlyList<FieldError> Validate(ApiNode value, SchemaNode schema)
    {
        var errors = new List<FieldError>();
        Check(value, schema, FieldPath.Root, errors);
        return errors;
    }

    internal static void Check(ApiNode value, SchemaNode schema, FieldPath path, List<FieldError> errors, ApiNode? old = null)
    {
        var before = errors.Count;
        CheckValue(value, old, schema, path, errors);
        if (errors.Count > before && old is not null && ApiNode.DeepEquals(value, old))
        {
            errors.RemoveRange(before, errors.Count - before);
        }
    }

    private static void CheckValue(ApiNode value, ApiNode? old, SchemaNode schema, FieldPath path, List<FieldError> errors)
    {
        if (schema.TypeName is not null)
        {
            // Metadata has a validation of its own.
            return;
        }

        if (FieldError.AreEnough(errors) || (value.Kind == JsonValueKind.Null && schema is { Nullable: true, Enum: null }))
        {
            return;
        }

        if (value.Kind == JsonValueKind.Null && schema is { Nullable: true, Enum: { } values })
        {
            // Kubernetes finds null in no enum, not even in one that names it.
            errors.Add(FieldError.NotSupported(path, value, values.Select(a => a.AsString() ?? a.ToString())));
            return;
        }

        if (value.Kind == JsonValueKind.Number && OutOfRange(value, schema) is { } range)
        {
            errors.Add(FieldError.Invalid(FieldPath.Root, "", $"Checked value must be of type {range} in {path}"));
        }

        if (schema.EmbeddedResource && value is ApiObject)
        {
            CheckEmbedded(new(value, path, schema, errors, version: default));
        }

        if (!IsOfType(value, schema.Kind))
        {
            var found = TypeName(value);
            errors.Add(FieldError.TypeInvalid(path, found, $"{path} in body must be of type {TypeName(schema.Kind)}: \"{found}\""));
            return;
        }

        if (schema.Enum is { } allowed && !allowed.Any(a => ApiNode.DeepEquals(a, value)))
        {
            errors.Add(FieldError.NotSupported(path, value, allowed.Select(a => a.AsString() ?? a.ToString())));
        }

        switch (value)
        {
            case ApiObject o when schema.Kind is SchemaKind.Object or SchemaKind.Any:
                CheckFields(o, old, schema, path, errors);
                break;
            case ApiObject o when schema.Items is { } items:
                foreach (var (name, child) in o)
                {
                    Check(child, items, path.Child(name), errors, old?[name]);
                }

                break;
            case ApiArray a:
                CheckList(a, old, schema, path, errors);
                break;
        }

        if (schema.Constraints is { } constraints)
        {
            CheckConstraints(value, constraints, path, errors);
        }
    }

    private static string? OutOfRange(ApiNode number, SchemaNode schema) => schema.Kind switch
    {
        SchemaKind.Int32 when number.AsInt32() is null => "integer with format int32",
        SchemaKind.Int64 when number.AsInt64() is null => "integer with format int64",
        SchemaKind.Integer when number.AsInt64() is null => "integer (default format)",
        SchemaKind.Number when schema.Constraints?.Format == "float" && Math.Abs(number.AsDouble() ?? 0) > float.MaxValue => "number with format float",
        _ => null,
    };

    private static void CheckEmbedded(Place resource)
    {
        resource["apiVersion"].Require(version => version.Split('/').Length > 2 ? ["unexpected GroupVersion string: " + version] : []);
        resource["kind"].Require(CustomResourceDefinitionValidation.KindName);
        resource["metadata"]["name"].CheckIfSet(NameRules.PathSegmentName);
        MetadataValidation.Content(resource["metadata"]);
    }

    private static void CheckFields(ApiObject value, ApiNode? old, SchemaNode schema, FieldPath path, List<FieldError> errors)
    {
        foreach (var field in schema.Fields)
        {
            if (!value.TryGetValue(field.Name, out var child))
            {
                if (field.Required)
                {
                    errors.Add(FieldError.Required(path.Child(field.Name)));
                }
            }
            else
            {
                Check(child, field.Schema, path.Child(field.Name), errors, old?[field.Name]);
            }
        }
    }

    private static void CheckList(ApiArray list, ApiNode? old, SchemaNode schema, FieldPath path, List<FieldError> errors)
    {
        var earlier = schema.Correlate(old);
        for (var i = 0; i < list.Count; i++)
        {
            if (schema.Items is { } items)
            {
                Check(list[i], items, path.Index(i), errors, earlier(list[i]));
            }
        }

        if (schema.ListType == ListType.Atomic)
        {
            return;
        }

        var seen = new HashSet<string>(StringComparer.Ordinal);
        for (var i = 0; i < list.Count; i++)
        {
            var identity = schema.KeyOf(list[i]);
            if (!seen.Add(identity.ToString()) && !FieldError.AreEnough(errors))
            {
                errors.Add(FieldError.Duplicate(path.Index(i), identity));
            }
        }
    }

    private static void CheckConstraints(ApiNode value, SchemaConstraints limits, FieldPath path, List<FieldError> errors)
    {
        switch (value)
        {
            case ApiScalar { Kind: JsonValueKind.Number } number:
                CheckNumber(number, limits, path, errors);
                break;
            case ApiScalar { Kind: JsonValueKind.String } text:
                CheckString(text, limits, path, errors);
                break;
            case ApiArray list:
                if (list.Count < limits.MinItems)
                {
                    Invalid($"should have at least {limits.MinItems} items");
                }

                if (list.Count > limits.MaxItems)
                {
                    errors.Add(FieldError.TooMany(path, list.Count, (int)limits.MaxItems));
                }

                if (limits.UniqueItems && list.Select(i => i.ToString()).Distinct(StringComparer.Ordinal).Count() != list.Count)
                {
                    Invalid("shouldn't contain duplicates");
                }

                break;
            case ApiObject o:
                if (o.Count < limits.MinProperties)
                {
                    Invalid($"should have at least {limits.MinProperties} properties");
                }

                if (o.Count > limits.MaxProperties)
                {
                    errors.Add(FieldError.TooMany(path, o.Count, (int)limits.MaxProperties));
                }

                break;
        }

        CheckCombinations(value, limits, path, errors);

        void Invalid(string detail) => errors.Add(FieldError.Invalid(path, value.AsArray()?.Count ?? value.AsObject()!.Count, $"{path} in body {detail}"));
    }

    private static void CheckNumber(ApiScalar value, SchemaConstraints limits, FieldPath path, List<FieldError> errors)
    {
        var number = value.AsDouble() ?? 0;
        if (limits.Minimum is { } min && (limits.ExclusiveMinimum ? number <= min : number < min))
        {
            Invalid(limits.ExclusiveMinimum ? $"should be greater than {Text(min)}" : $"should be greater than or equal to {Text(min)}");
        }

        if (limits.Maximum is { } max && (limits.ExclusiveMaximum ? number >= max : number > max))
        {
            Invalid(limits.ExclusiveMaximum ? $"should be less than {Text(max)}" : $"should be less than or equal to {Text(max)}");
        }

        if (limits.MultipleOf is { } factor && factor != 0 && Math.Abs(Math.IEEERemainder(number, factor) / factor) > (double.IsInteger(factor) ? 0 : 1e-6))
        {
            Invalid($"should be a multiple of {Text(factor)}");
        }

        void Invalid(string detail) => errors.Add(FieldError.Invalid(path, value, $"{path} in body {detail}"));
        static string Text(double d) => d.ToString("R", CultureInfo.InvariantCulture);
    }

    private static void CheckString(ApiScalar value, SchemaConstraints limits, FieldPath path, List<FieldError> errors)
    {
        if (limits.MinLength is not null || limits.MaxLength is not null)
        {
            var length = value.Text.EnumerateRunes().Count();
            if (length < limits.MinLength)
            {
                errors.Add(FieldError.Invalid(path, value, $"{path} in body should be at least {limits.MinLength} chars long"));
            }

            if (length > limits.MaxLength)
            {
                errors.Add(FieldError.TooLong(path, (int)limits.MaxLength));
            }
        }

        if (!limits.MatchesPattern(value.Text))
        {
            errors.Add(FieldError.Invalid(path, value, $"{path} in body should match '{limits.Pattern}'"));
        }

        if (limits.Format is { } format && !StringFormats.Has(value.Text, format))
        {
            errors.Add(FieldError.TypeInvalid(path, value, $"{path} in body must be of type {format}: \"{value.Text}\""));
        }
    }

    private static void CheckCombinations(ApiNode value, SchemaConstraints limits, FieldPath path, List<FieldError> errors)
    {
        foreach (var all in limits.AllOf)
        {
            if (Errors(all) is [_, ..] found)
            {
                errors.AddRange(path == FieldPath.Root ? found : [.. found, FieldError.Invalid(FieldPath.Root, "", $"\"{path}\" must validate all the schemas (allOf)")]);
            }
        }

        if (limits.AnyOf.Count > 0 && Tried(limits.AnyOf) is [[_, ..] nearest, ..])
        {
            Refuse("validate at least one schema (anyOf)", nearest);
        }

        if (limits.OneOf.Count > 0 && Tried(limits.OneOf) is var tried && tried.Count(found => found.Count == 0) is not 1 and var valid)
        {
            Refuse($"validate one and only one schema (oneOf). Found {(valid == 0 ? "none valid" : $"{valid} valid alternatives")}", tried[0]);
        }

        if (limits.Not is { } not && Errors(not) is [])
        {
            Refuse("not validate the schema (not)", []);
        }

        void Refuse(string what, List<FieldError> why) => errors.AddRange([FieldError.Invalid(FieldPath.Root, "", $"\"{path}\" must {what}"), .. why]);

        List<List<FieldError>> Tried(IEnumerable<SchemaNode> schemas) => [.. schemas.Select(Errors).OrderBy(found => found.Count)];

        List<FieldError> Errors(SchemaNode schema)
        {
            var found = new List<FieldError>();
            Check(value, schema, path, found);
            return found;
        }
    }

    private static bool IsOfType(ApiNode value, SchemaKind kind) => kind switch
    {
        SchemaKind.Object or SchemaKind.Map => value.Kind == JsonValueKind.Object,
        SchemaKind.List => value.Kind == JsonValueKind.Array,
        SchemaKind.String or SchemaKind.Time or SchemaKind.MicroTime or SchemaKind.Duration or SchemaKind.Bytes => value.Kind == JsonValueKind.String,
        SchemaKind.Boolean => value.Kind is JsonValueKind.True or JsonValueKind.False,
        SchemaKind.Int32 or SchemaKind.Int64 or SchemaKind.Integer => value.AsInt64() is not null,
        SchemaKind.Number => value.Kind == JsonValueKind.Number,
        SchemaKind.IntOrString => value.Kind == JsonValueKind.String || value.AsInt64() is not null,
        _ => true,
    };

    internal static string TypeName(SchemaKind kind) => kind switch
    {
        SchemaKind.Object or SchemaKind.Map => "object",
        SchemaKind.List => "array",
        SchemaKind.Boolean => "boolean",
        SchemaKind.Int32 or SchemaKind.Int64 or SchemaKind.Integer => "integer",
        SchemaKind.Number => "number",
        SchemaKind.IntOrString => "integer,string",
        _ => "string",
    };

    private static string TypeName(ApiNode value) => value.Kind switch
    {
        JsonValueKind.Object => "object",
        JsonValueKind.Array => "array",
        JsonValueKind.String => "string",
        JsonValueKind.True or JsonValueKind.False => "boolean",
        JsonValueKind.Number => value.AsInt64() is null ? "number" : "integer",
        _ => "null",
    };
}
