using Trireme.Api.Defaulting;
using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.Validation;

/// <summary>Says what is wrong with a decoded and defaulted object, with the paths and in the words of Kubernetes.</summary>
public static class ObjectValidator
{
    /// <summary>The errors of a new object; none if it is valid.</summary>
    public static IReadOnlyList<FieldError> ValidateCreate(ApiDocument document, ResourceDefinition resource) => UntilEnough(() =>
    {
        var root = Root(document, resource);
        MetadataValidation.Name(root["metadata"], resource);
        if (resource.IsCustom)
        {
            Custom(root, null, resource, null);
        }
        else
        {
            KindRules.Of(resource).Create?.Invoke(root);
        }

        Content(root, resource);
        return root.Errors;
    });

    /// <summary>
    /// The errors of a change, of the object or of a <paramref name="subresource"/>. What was wrong before is forgiven: an object that an earlier version took
    /// can still be labelled and lose its finalizers. Of a custom resource's rules that are forgiven <paramref name="warn"/> is told (KEP-4008).
    /// </summary>
    public static IReadOnlyList<FieldError> ValidateUpdate(ApiDocument updated, ApiDocument existing, ResourceDefinition resource, string? subresource = null, Action<string>? warn = null) =>
        UntilEnough(() => NewErrors(updated, existing, resource, subresource, warn));

    private static List<FieldError> UntilEnough(Func<List<FieldError>> validate)
    {
        try
        {
            return validate();
        }
        catch (EnoughErrorsException e)
        {
            return e.Errors;
        }
    }

    private static List<FieldError> NewErrors(ApiDocument updated, ApiDocument existing, ResourceDefinition resource, string? subresource, Action<string>? warn)
    {
        var errors = Change(updated, existing, resource, subresource, warn);
        if (errors.Count == 0 || resource.IsCustom)
        {
            return errors;
        }

        // It may also have been stored without defaults that this version gives.
        (updated, existing) = (AsToday(updated, resource), AsToday(existing, resource));
        var forgiven = Change(existing, existing, resource, subresource is "resize" or "ephemeralcontainers" ? null : subresource, null).ToHashSet();
        errors = Change(updated, existing, resource, subresource, null);
        if (errors.RemoveAll(forgiven.Contains) > 0 && errors.Count == 0)
        {
            var (now, before) = (Root(updated, resource), Root(existing, resource));
            Array.ForEach([now, before], ClosedSets.Validate);
            errors.AddRange(now.Errors.Except(before.Errors));
        }

        return errors;
    }

    /// <summary>The errors of a question about access, which has no name and is not stored.</summary>
    public static IReadOnlyList<FieldError> ValidateReview(ApiDocument review, ResourceDefinition resource) => UntilEnough(() =>
    {
        var root = Root(review, resource);
        KindRules.Of(resource).Always?.Invoke(root);
        return root.Errors;
    });

    internal static Place Root(ApiDocument document, ResourceDefinition resource) => new(document.Root, FieldPath.Root, resource.Schema.Root, [], resource.Emulated);

    private static ApiDocument AsToday(ApiDocument document, ResourceDefinition resource)
    {
        var copy = document.Clone();
        ObjectDecoder.Decode(copy, resource);
        ObjectDefaults.Apply(copy, resource);
        return copy;
    }

    private static List<FieldError> Change(ApiDocument updated, ApiDocument existing, ResourceDefinition resource, string? subresource, Action<string>? warn)
    {
        var (root, old) = (Root(updated, resource), Root(existing, resource));
        if (subresource is "status" or "approval" or "binding")
        {
            MetadataValidation.Content(root["metadata"]);
            KindRules.Of(resource).Status?.Invoke(root, old);
        }
        else
        {
            Content(root, resource);
            (subresource switch
            {
                null => KindRules.Of(resource).Update,
                "resize" => PodUpdateValidation.Resize,
                "ephemeralcontainers" => PodUpdateValidation.EphemeralContainers,
                _ => null,
            })?.Invoke(root, old);
        }

        root["metadata"].Twice(metadata => MetadataValidation.Update(metadata, old["metadata"]));
        if (resource.IsCustom)
        {
            Custom(root, existing, resource, warn);
            return subresource == "status" ? root.Errors.ConvertAll(WithinStatus) : root.Errors;
        }

        return root.Errors;
    }

    /// <summary>Kubernetes checks a status against its own part of the schema, and the text names the field from there.</summary>
    private static FieldError WithinStatus(FieldError error) => error.Field.StartsWith("status.", StringComparison.Ordinal)
        ? error with { Body = error.Body.Replace($": {error.Field} in body ", $": {error.Field["status.".Length..]} in body ", StringComparison.Ordinal) }
        : error;

    private static void Custom(Place root, ApiDocument? existing, ResourceDefinition resource, Action<string>? warn)
    {
        StructuralValidator.Check(root.Value!, resource.Schema.Root, FieldPath.Root, root.Errors, existing?.Root);
        SchemaRules.Of(resource.Schema.Root).Check(root.Value!, existing?.Root, FieldPath.Root, root.Errors, warn);
    }

    private static void Content(Place root, ResourceDefinition resource)
    {
        MetadataValidation.Validate(root["metadata"], resource);
        KindRules.Of(resource).Always?.Invoke(root);
        if (root.Errors.Count == 0 && !resource.IsCustom)
        {
            ClosedSets.Validate(root);
        }
    }
}
