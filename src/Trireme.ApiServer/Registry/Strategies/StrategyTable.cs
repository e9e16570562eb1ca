using Trireme.Api.Schema;
using Trireme.ApiServer.CustomResources;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Registry.Strategies;

/// <summary>What is special about which built-in kind; everything else about kinds is data.</summary>
internal static class StrategyTable
{
    public static ResourceStrategy Of(ResourceDefinition definition, ResourceRegistryOptions options, IResourceReader reader, TimeProvider time) => (definition.Group, definition.Plural) switch
    {
        ("", "pods") => new PodStrategy(time),
        ("", "services") => new ServiceStrategy(options, reader),
        ("", "namespaces") => new NamespaceStrategy(),
        ("", "nodes") => new NodeStrategy(),
        ("", "persistentvolumes") => new PersistentVolumeStrategy(time),
        ("", "persistentvolumeclaims") => new PersistentVolumeClaimStrategy(),
        ("", "limitranges") => new LimitRangeStrategy(),
        ("resource.k8s.io", "resourceslices") => new ResourceSliceStrategy(time),
        ("discovery.k8s.io", "endpointslices") => new EndpointSliceStrategy(),
        ("apps", "daemonsets") => new DaemonSetStrategy(),
        ("apps", "deployments") => new DeploymentStrategy(),
        ("batch", "jobs") => new JobStrategy(),
        (CustomResourceDefinitions.Group, CustomResourceDefinitions.Plural) => new CustomResourceDefinitionStrategy(reader, time),
        ("certificates.k8s.io", "certificatesigningrequests") => new CertificateSigningRequestStrategy(time),
        ("certificates.k8s.io", "podcertificaterequests") => new PodCertificateRequestStrategy(time),
        ("apiregistration.k8s.io", "apiservices") => new ApiServiceStrategy(time),
        _ => ResourceStrategy.Default,
    };
}
