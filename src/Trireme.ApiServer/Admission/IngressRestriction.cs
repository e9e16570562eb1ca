using Trireme.Api;
using Trireme.Component.Certificates;

namespace Trireme.ApiServer.Admission;

/// <summary>The ingress writes no ConfigMap but its records of hosts: a role cannot say so of names that it does not know, and others in <c>kube-system</c> tell machines what to run.</summary>
internal sealed class IngressRestriction : IAdmissionPlugin
{
    public string Name => "IngressRestriction";

    public ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken) =>
        request is { Resource: { Group: "", Plural: "configmaps" }, User.Name: ClusterIdentities.Ingress }
        && request.Name?.StartsWith(ClusterDefaults.IngressHostsPrefix, StringComparison.Ordinal) != true
            ? throw request.Forbidden($"the ingress may only write ConfigMaps whose names begin with \"{ClusterDefaults.IngressHostsPrefix}\"")
            : ValueTask.CompletedTask;
}
