using Trireme.Api;
using Trireme.Api.Corefiles;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Admission;

/// <summary>
/// Warns of DNS settings that are ignored, and rejects invalid ones: a new node has no earlier settings to keep.
/// </summary>
internal sealed class DnsSettingsValidator(IResourceReader reader) : IAdmissionPlugin
{
    public string Name => "DNSSettings";

    public ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        var isSettings =
            request.IsCore("configmaps")
            && request.Namespace == DnsSettings.Namespace
            && DnsSettings.ConfigMaps.Contains(request.Name);
        if (
            !isSettings
            || request.Object is not { } map
            || ApiNode.DeepEquals(map.Root["data"], request.OldObject?.Root["data"])
            || !RunsBuiltInDns()
        )
        {
            return ValueTask.CompletedTask;
        }

        try
        {
            foreach (var warning in DnsSettings.Parse(ModelJson.Read<ConfigMap>(map.ToUtf8()).Data).Warnings)
            {
                request.Warn($"cluster DNS: {warning}");
            }

            return ValueTask.CompletedTask;
        }
        catch (FormatException e)
        {
            throw request.Forbidden($"invalid DNS settings: {e.Message}");
        }
    }

    // A real CoreDNS reads the same ConfigMaps, and understands more.
    private bool RunsBuiltInDns() =>
        reader.Has("apps", "deployments")
        && reader.Get("apps", "deployments", DnsSettings.Namespace, "coredns") is { } cached
        && ModelJson.Read<Deployment>(cached.Json.Span).Spec
            is { Replicas: not 0, Template.Spec.Containers: { } containers }
        && containers.Exists(container => container.Image == ClusterDefaults.TriremeImage);
}
