using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Admission;

/// <summary>Refuses to delete a namespace or claim that is annotated as protected.</summary>
/// <remarks>A finalizer cannot do this: the object would already be terminating, which cannot be undone.</remarks>
internal sealed class DeletionProtection(IResourceReader reader) : IAdmissionPlugin
{
    private const string Annotation = "trireme.dev/deletion-protection";
    private const string Claims = "persistentvolumeclaims";

    public string Name => "DeletionProtection";

    public ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (request.Object is { } wanted)
        {
            CheckAnnotation(request, wanted.Metadata);
        }

        var isDeletion = request is { Operation: AdmissionOperation.Delete, OldObject.Metadata.IsTerminating: false };
        return isDeletion && CanBeProtected(request)
            ? CheckDeletionAsync(request, cancellationToken)
            : ValueTask.CompletedTask;
    }

    private static bool CanBeProtected(AdmissionRequest request) =>
        request.IsCore("namespaces") || request.IsCore(Claims);

    // A server of an earlier release may have stored any value.
    private static bool IsProtected(DocumentMetadata metadata) =>
        !metadata.IsTerminating && metadata.GetAnnotation(Annotation) is not (null or "false");

    private static void CheckAnnotation(AdmissionRequest request, DocumentMetadata metadata)
    {
        var value = metadata.GetAnnotation(Annotation);
        if (value is null or "false" || value == request.OldObject?.Metadata.GetAnnotation(Annotation))
        {
            return;
        }

        // Tools such as Helm and Kustomize put common annotations on every object, so this is no error.
        if (!CanBeProtected(request))
        {
            request.Warn($"annotation {Annotation} protects only namespaces and PersistentVolumeClaims");
        }
        else if (value != "true")
        {
            throw request.Forbidden($"annotation {Annotation} must be \"true\" or \"false\"");
        }
        else if (metadata.IsTerminating)
        {
            request.Warn($"annotation {Annotation} cannot stop a deletion that has begun");
        }
    }

    private async ValueTask CheckDeletionAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (IsProtected(request.OldObject!.Metadata))
        {
            throw request.Forbidden($"it is protected from deletion: remove the annotation {Annotation} first");
        }

        if (request.IsCore(Claims))
        {
            return;
        }

        // Otherwise the namespace would lose everything else, and then stay terminating for the sake of the claim.
        await reader.WaitUntilCurrentAsync("", Claims, cancellationToken);
        var kept = reader
            .List("", Claims, request.Name)
            .Where(claim => IsProtected(ApiDocument.Parse(claim.Json.Span).Metadata))
            .ToList();
        if (kept.Count > 0)
        {
            var others = kept.Count > 1 ? $" and {kept.Count - 1} more" : "";
            throw request.Forbidden(
                $"it has the protected claim {kept[0].Name}{others}: remove the annotation {Annotation} first"
            );
        }
    }
}
