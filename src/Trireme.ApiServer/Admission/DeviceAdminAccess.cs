using Trireme.Api;
using Trireme.Api.Documents;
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
        if (request.Resource is { Group: "resource.k8s.io", Namespaced: true } && NewAdminAccess(request) is { } path
            && (await lookup.FindAsync("", "namespaces", null, request.Namespace!, cancellationToken))?.Metadata.Labels?.GetString(Label) != "true")
        {
            var error = FieldError.Forbidden(path.Child("adminAccess"), $"admin access to devices requires the `{Label}: true` label on the containing namespace");
            throw new ApiStatusException(ApiStatus.Invalid(request.Resource.GroupKind, request.Name, [error]));
        }
    }

    // Checked again at allocation, since the label may have been removed by then.
    private static FieldPath? NewAdminAccess(AdmissionRequest request) => request switch
    {
        { Operation: AdmissionOperation.Create, Object.Spec: { } spec } =>
            FirstAdmin((spec["spec"] ?? spec).Find("devices", "requests"), FieldPath.Of("spec", "devices", "requests")),
        { Subresource: "status", Object.Status: { } status } when request.OldObject?.Status?["allocation"] is null =>
            FirstAdmin(status.Find("allocation", "devices", "results"), FieldPath.Of("status", "allocation", "devices", "results")),
        _ => null,
    };

    private static FieldPath? FirstAdmin(ApiNode? list, FieldPath path) =>
        list?.AsArray()?.ToList().FindIndex(item => (item["exactly"] ?? item)["adminAccess"]?.AsBoolean() == true) is { } index and >= 0 ? path.Index(index) : null;
}
