using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision.Certificates;

namespace Trireme.Cluster.Phases;

/// <summary>Certificates of a server, and kubeconfigs for people and components.</summary>
internal static class CertificatePhases
{
    private static readonly TimeSpan s_emergency = TimeSpan.FromDays(1);

    public static Phase Certificates() => new(
        "certs",
        "the CAs and certificates are in place",
        context => [$"generate missing, expiring or outdated certificates in {context.Directory.Pki}: {string.Join(", ", ServerCertificates.Of(context.Config).Select(c => c.Name))}"],
        (context, _) =>
        {
            // First, or an init that is killed here would find a directory that is not empty and not ours.
            MachineIdentity.EnsureId(context.Directory);
            if (context.Config.IsServer)
            {
                context.Pki.EnsureAuthorities();
            }

            context.Pki.EnsureLeaves(ServerCertificates.Of(context.Config));
            return Task.CompletedTask;
        });

    public static Phase Kubeconfigs() => new(
        "kubeconfigs",
        "kubeconfig files are written",
        context => ComponentKubeconfigs.Of(context.Directory, context.Config).Select(f => $"write {f.Path} for {f.User}")
            .Append($"write {context.Directory.AdminKubeconfig} for kubernetes-admin at {context.Config.PublicServer}"),
        (context, _) =>
        {
            ComponentKubeconfigs.Write(context.Directory, context.Config);
            return Task.CompletedTask;
        });

    /// <summary>For the day on which the rights of everybody else are lost or wrong. Whoever holds the authority's key can make this; it lies around nowhere.</summary>
    public static Phase SuperAdmin() => new(
        "super-admin",
        "super-admin.conf grants unrestricted access for one day",
        context => [$"write {context.Directory.SuperAdminKubeconfig} for a user of system:masters, valid for {s_emergency.TotalHours:0} h"],
        (context, _) =>
        {
            using var authority = context.Pki.LoadAuthority(PkiDirectory.ClusterCa);
            var user = new CertificateSpec("kubernetes-super-admin", CertificateUsage.Client) { Organizations = ["system:masters"], Lifetime = s_emergency };
            KubeconfigWriter.Write(context.Directory.SuperAdminKubeconfig, user.CommonName, context.Config.PublicServer, authority.Pem.CertificatePem, authority.Issue(user));
            context.Say($"[super-admin] {context.Directory.SuperAdminKubeconfig} grants unrestricted access for {s_emergency.TotalHours:0} h and cannot be revoked: delete it after use");
            return Task.CompletedTask;
        });
}
