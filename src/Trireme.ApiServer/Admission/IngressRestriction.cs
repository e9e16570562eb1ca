using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Routes;
using Trireme.Component.Certificates;

namespace Trireme.ApiServer.Admission;

/// <summary>The ingress writes no ConfigMap but its records of hosts: a role cannot say so of names that it does not know, and others in <c>kube-system</c> tell machines what to run.</summary>
/// <remarks>Nor any Secret but those of automatic HTTPS: a ServiceAccount's token would give it that account's rights.</remarks>
internal sealed class IngressRestriction : IAdmissionPlugin
{
    public string Name => "IngressRestriction";

    public ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken) => request switch
    {
        { Resource: { Group: "", Plural: "configmaps" }, User.Name: ClusterIdentities.Ingress }
            when request.Name?.StartsWith(ClusterDefaults.IngressHostsPrefix, StringComparison.Ordinal) != true =>
            throw request.Forbidden($"the ingress may only write ConfigMaps whose names begin with \"{ClusterDefaults.IngressHostsPrefix}\""),
        { Resource: { Group: "", Plural: "secrets" }, User.Name: ClusterIdentities.Ingress }
            when !IsOfAcme(request, request.Object) || !IsOfAcme(request, request.OldObject ?? request.Object) =>
            throw request.Forbidden("the ingress may only write its ACME account and the certificates that it has ordered"),
        _ => ValueTask.CompletedTask,
    };

    private static bool IsOfAcme(AdmissionRequest request, ApiDocument? document) => document is not null && ModelJson.Read<Secret>(document.ToUtf8()) is var secret
        && (AcmeSecrets.IsManaged(secret) || (request is { Namespace: "kube-system", Name: AcmeSecrets.Account } && secret.Type is null or "Opaque"));
}
