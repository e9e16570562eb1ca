using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;
using Trireme.Component.Certificates;

namespace Trireme.ApiServer.Admission;

/// <summary>Reserves the ingress's name in Events, because controllers roll back releases and alert on its word.</summary>
internal sealed class IngressEventRestriction : IAdmissionPlugin
{
    public string Name => "IngressEventRestriction";

    public async ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        var isInItsName =
            request is { Resource: { Group: "" or "events.k8s.io", Plural: "events" }, Object: { } written }
            && (NamesIngress(written) || NamesIngress(request.OldObject));
        if (isInItsName && !await MaySpeakForIngressAsync(request, cancellationToken))
        {
            throw request.Forbidden($"only the ingress may write events from \"{ClusterDefaults.IngressEventSource}\"");
        }
    }

    // The two APIs have different names for the same two fields.
    private static bool NamesIngress(ApiDocument? document) =>
        new[]
        {
            document?.Find("source", "component"),
            document?.Find("deprecatedSource", "component"),
            document?.Find("reportingComponent"),
            document?.Find("reportingController"),
        }.Any(name => name?.AsString() == ClusterDefaults.IngressEventSource);

    private static async ValueTask<bool> MaySpeakForIngressAsync(
        AdmissionRequest request,
        CancellationToken cancellationToken
    )
    {
        var question = new AuthorizationAttributes
        {
            User = request.User,
            Verb = "impersonate",
            IsResourceRequest = true,
            Group = "",
            Version = "v1",
            Resource = "users",
            Name = ClusterIdentities.Ingress,
        };
        return request.User.Name == ClusterIdentities.Ingress
            || request.Authorizer is not { } authorizer
            || (await authorizer.AuthorizeAsync(question, cancellationToken)).IsAllowed;
    }
}
