using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.Validation;

/// <summary>Refuses what is outside a closed set of the schema, where no rule of the kind has done so in words of its own.</summary>
internal static class ClosedSets
{
    public static void Validate(Place place)
    {
        if (place.Value is ApiObject fields && place.Schema?.Kind == SchemaKind.Object)
        {
            foreach (var (name, value) in fields)
            {
                var isUnrestricted = value is ApiScalar && place.Schema.Field(name)?.Enum is null;

                // Status is written by components, in the words of their own version.
                if (!isUnrestricted && name is not ("metadata" or "status"))
                {
                    Validate(place[name]);
                }
            }
        }
        else if (place.Value is ApiArray && place.Schema?.Items is { Enum: not null } or { Kind: SchemaKind.Object })
        {
            place.Items.ForEach(Validate);
        }
        else if (place.Text.Length > 0)
        {
            place.OneOfSchema();
        }
    }
}
