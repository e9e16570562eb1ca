using Trireme.Api.Pods;
using Trireme.ApiServer.Admission.Configured;
using Trireme.ApiServer.Admission.PodSecurity;
using Trireme.ApiServer.Requests;
using Trireme.Primitives;

namespace Trireme.ApiServer.Admission;

/// <summary>All admission plugins, in the order in which Kubernetes runs them.</summary>
internal static class PluginTable
{
    /// <summary>The plugins that run: all but those that somebody must ask for.</summary>
    /// <param name="lookup">Reads for plugins.</param>
    /// <param name="reader">The caches.</param>
    /// <param name="quotas">What is taken of quotas.</param>
    /// <param name="names">Names for what plugins add.</param>
    /// <param name="configured">Webhooks and policies.</param>
    /// <param name="enabled">Names given to <c>--enable-admission-plugins</c>.</param>
    /// <param name="podSecurity">The levels of namespaces without labels.</param>
    /// <param name="time">Clock.</param>
    /// <exception cref="ConfigurationException">A name is not known.</exception>
    public static AdmissionChain Create(
        ResourceLookup lookup, IResourceReader reader, QuotaBook quotas, NameGenerator names, ConfiguredAdmission configured, IReadOnlyList<string> enabled,
        PodSecurityDefaults podSecurity, TimeProvider time)
    {
        List<IAdmissionPlugin> plugins =
        [
            new NamespaceLifecycle(lookup),
            new DeletionProtection(reader),
            new LimitRanger(lookup),
            new ServiceAccountAdmission(lookup, names, time),
            new TaintNodesByCondition(),
            new Priority(lookup),
            new DefaultTolerationSeconds(),
            new RuntimeClassAdmission(lookup),
            new PodTopologyLabels(lookup),
            new FencingGateAdmission(lookup),
            new DefaultClasses(lookup),
            new StorageObjectInUseProtection(),
            new PersistentVolumeClaimResize(lookup),
            new PodResizeValidator(lookup),
            new NodeRestriction(lookup),
            new IngressRestriction(),
            new IngressEventRestriction(),
            new FailoverAnnotationValidator(),
            new RouteWarnings(reader),
            new DnsSettingsValidator(reader),
            new CordonWarning(reader, time),
            new SurgeClaimWarning(reader),
            new PodSecurityAdmission(lookup, reader, podSecurity),
            new CertificateAdmission(),
            new RbacEscalation(lookup, reader),
            new DenyServiceExternalIPs(),
            new DeviceAdminAccess(lookup),
            new ClaimStatusAccess(),
            configured.ParameterAccess,
            configured,
            new ResourceQuotaAdmission(lookup, reader, quotas),
        ];
        var unknown = enabled.Except(ConfiguredAdmission.Names).FirstOrDefault(wanted => !plugins.Exists(p => p.Name == wanted));
        return unknown is not null
            ? throw new ConfigurationException($"enable-admission-plugins plugin \"{unknown}\" is unknown")
            : new AdmissionChain([.. plugins.Where(p => p is not DenyServiceExternalIPs || enabled.Contains(p.Name))]);
    }
}
