using Trireme.Api;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Pki;
using Trireme.Component.Certificates;

namespace Trireme.Cluster.Supervision.Certificates;

/// <summary>The kubeconfigs by which the machine's components and its administrator reach the API.</summary>
internal static class ComponentKubeconfigs
{
    /// <summary>Writes the kubeconfigs of a machine; those that are right already are left alone.</summary>
    public static void Write(MachineDirectory directory, MachineConfig config)
    {
        foreach (var (path, user, certificate) in Of(directory, config))
        {
            KubeconfigWriter.WriteForComponent(path, user, ApiBalancer.LocalUrl, certificate);
        }

        if (config.IsServer && PemKeyPair.TryLoad(Path.Combine(directory.Pki, ServerCertificates.Admin)) is { } admin)
        {
            var authority = File.ReadAllText(Path.Combine(directory.Pki, "ca.crt"));
            var servers = KnownEndpoints.Load(directory).ApiServerAddresses().Select(a => new Uri($"https://{a}")).OrderBy(u => u.Authority, StringComparer.Ordinal);
            KubeconfigWriter.Write(directory.AdminKubeconfig, "kubernetes-admin", config.PublicServer, authority, admin, servers);
        }
    }

    /// <summary>Where they are, for whom, and the certificate that each of them names.</summary>
    public static IEnumerable<(string Path, string User, string Certificate)> Of(MachineDirectory directory, MachineConfig config)
    {
        yield return (directory.KubeletKubeconfig, WellKnownUsers.NodePrefix + config.Name, ServerCertificates.KubeletClient);
        if (!config.IsServer)
        {
            // A worker has one identity; the role system:node-proxier is bound to all nodes.
            yield return (directory.ProxyKubeconfig, WellKnownUsers.NodePrefix + config.Name, ServerCertificates.KubeletClient);
            yield break;
        }

        yield return (directory.ControllerManagerKubeconfig, ClusterIdentities.ControllerManager, ServerCertificates.ControllerManager);
        yield return (directory.SchedulerKubeconfig, ClusterIdentities.Scheduler, ServerCertificates.Scheduler);
        yield return (directory.ProxyKubeconfig, ClusterIdentities.Proxy, ServerCertificates.Proxy);
        yield return (directory.IngressKubeconfig, ClusterIdentities.Ingress, ServerCertificates.Ingress);
    }
}
