using Trireme.Api;
using Trireme.Api.Validation;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Admission;

/// <summary>Devices that others use may be claimed only in namespaces that are labelled for it (KEP-5018).</summary>
internal sealed class DeviceAdminAccess(ResourceLookup lookup) : IAdmissionPlugin
{
    private const string Label = "resource.kubernetes.io/admin-access";

    public string Name => "DeviceAdminAccess";

    public async ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (request is { Operation: AdmissionOperation.Create, Resource: { Group: "resource.k8s.io", Namespaced: true }, Object.Spec: { } spec }
            && (spec["spec"] ?? spec).Find("devices", "requests")?.AsArray()?.ToList().FindIndex(r => r.Find("exactly", "adminAccess")?.AsBoolean() == true) is { } index and >= 0
            && (await lookup.FindAsync("", "namespaces", null, request.Namespace!, cancellationToken))?.Metadata.Labels?.GetString(Label) != "true")
        {
            var error = FieldError.Forbidden(
                FieldPath.Of("spec", "devices", "requests").Index(index).Child("adminAccess"), $"admin access to devices requires the `{Label}: true` label on the containing namespace");
            throw new ApiStatusException(ApiStatus.Invalid(request.Resource.GroupKind, request.Name, [error]));
        }
    }
}
