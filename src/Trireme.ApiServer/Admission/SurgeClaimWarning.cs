using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Admission;

/// <summary>Warns of a Deployment whose rolling update would run two pods on one writable claim.</summary>
internal sealed class SurgeClaimWarning(IResourceReader reader) : IAdmissionPlugin
{
    private const string Claims = "persistentvolumeclaims";

    public string Name => "SurgeClaimWarning";

    public async ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (
            request is not { Resource: { Group: "apps", Plural: "deployments" }, Subresource: "", Object: { } document }
            || document.Root.Find("spec", "template", "spec")?.AsObject()?.GetArray("volumes")?.Objects.Any(HasClaim)
                != true
            || ApiNode.DeepEquals(document.Spec, request.OldObject?.Spec)
        )
        {
            return;
        }

        // The claim is usually applied a moment before.
        await reader.WaitUntilCurrentAsync("", Claims, cancellationToken);
        foreach (var claim in SurgeClaims.Of(ModelJson.Read<Deployment>(document.ToUtf8()), Find))
        {
            request.Warn(
                $"Deployment {document.Metadata.Name}: {SurgeClaims.Describe(claim)}. Set strategy.type to Recreate"
            );
        }

        PersistentVolumeClaim? Find(string name) =>
            reader.Get("", Claims, request.Namespace, name) is { } found
                ? ModelJson.Read<PersistentVolumeClaim>(found.Json.Span)
                : null;
    }

    private static bool HasClaim(ApiObject volume) => volume["persistentVolumeClaim"] is not null;
}
