using Trireme.Cluster.Joining;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Reconciling;
using Trireme.Cluster.Settings;

namespace Trireme.Cluster.Phases;

/// <summary>What init puts into the cluster through its API.</summary>
internal static class ClusterPhases
{
    public static Phase UploadConfig() => new(
        "upload-config",
        $"ConfigMap {JoinMaterial.System}/{JoinMaterial.ConfigName} holds the cluster's settings",
        _ => [$"write ConfigMap {JoinMaterial.System}/{JoinMaterial.ConfigName}"],
        async (context, stop) =>
        {
            var objects = new ClusterObjects(context.Admin(), context.Pki.PathOf("ca.crt"));
            await ApiRetry.RunAsync(token => objects.AdoptAsync(context.Config, isInit: true, token), context.Time, stop);
            await ApiRetry.RunAsync(new SettingsPublisher(context.Directory, context.Admin(), context.Time).PublishAsync, context.Time, stop);
            await ApplyAsync(context, [Manifest.Of(JoinMaterial.Config(context.Config))], stop);
        });

    public static Phase UploadCertificates() => new(
        "upload-certs",
        $"servers can join within the next {AuthorityUpload.Life.TotalHours:0} h",
        _ => [$"encrypt the CAs with a new key, write Secret {JoinMaterial.System}/{JoinMaterial.CertificatesName} and create a token that can read it, "
            + $"both valid for {AuthorityUpload.Life.TotalHours:0} h"],
        async (context, stop) => context.ServerToken =
            await new AuthorityUpload(context.Admin(), context.Directory, context.Time).RunAsync(context.CertificateKey ??= CertificateKey.Create(), stop));

    public static Phase Token() => new(
        "bootstrap-token",
        "machines can join with a token",
        _ => [$"create a bootstrap token valid for {BootstrapToken.Life.TotalHours:0} h and its RBAC roles"],
        (context, stop) =>
        {
            // One that somebody chose is for all machines that he sets up; one that is made here, and printed, for workers.
            var chosen = context.Token is not null;
            var token = context.Token ??= BootstrapToken.Create();
            var secret = JoinMaterial.Token(token, context.Time.GetUtcNow() + BootstrapToken.Life, "Created by trireme init", forServers: chosen);
            return ApplyAsync(context, [.. JoinRoles.All(), Manifest.Of(secret)], stop);
        });

    public static Phase ClusterInfo() => new(
        "cluster-info",
        $"ConfigMap {JoinMaterial.Public}/{JoinMaterial.ClusterInfoName} is published",
        _ => [$"write ConfigMap {JoinMaterial.Public}/{JoinMaterial.ClusterInfoName}"],
        (context, stop) => ApplyAsync(
            context, [Manifest.Of(JoinMaterial.ClusterInfo(context.Config, File.ReadAllText(context.Pki.PathOf("ca.crt"))))], stop));

    public static Phase Addons() => new(
        "addons",
        "cluster DNS is deployed unless it is disabled, and there is a default StorageClass",
        _ =>
        [
            "write the Deployment, Service and RBAC roles for cluster DNS", "write StorageClass local and IngressClass trireme, unless they were created before",
            "write the load balancer settings, unless they exist",
        ],
        (context, stop) => Task.WhenAll(
            ApplyAsync(context, context.Config.Runs(BuiltIn.Dns) ? ClusterDns.Manifests(context.Config) : [], stop),
            ApiRetry.RunAsync(token => new BuiltInObjects(context.Admin()).SyncAsync(context.Config, token), context.Time, stop),
            ApiRetry.RunAsync(token => LoadBalancerSettings.EnsureAsync(context.Admin(), context.LoadBalancerAddresses, token), context.Time, stop),
            context.Config.Runs(BuiltIn.Ingress) ? ApiRetry.RunAsync(token => DefaultIngress.EnsureAsync(context.Admin(), JoinMaterial.Settings, token), context.Time, stop) : Task.CompletedTask,
            ApiRetry.RunAsync(token => DefaultStorage.EnsureAsync(context.Admin(), JoinMaterial.Settings, token), context.Time, stop)));

    /// <summary>Belongs to the second server: see <see cref="ClusterDns.Budget"/>.</summary>
    public static Phase DnsBudget() => new(
        "dns-budget",
        "cluster DNS has a PodDisruptionBudget",
        _ => ["write the PodDisruptionBudget for cluster DNS"],
        (context, stop) => ApplyAsync(context, context.Config.Runs(BuiltIn.Dns) ? [ClusterDns.Budget()] : [], stop));

    private static Task ApplyAsync(PhaseContext context, IReadOnlyList<Manifest> manifests, CancellationToken cancellationToken) => Task.WhenAll(
        manifests.Select(m => ApiRetry.RunAsync(token => m.ApplyAsync(context.Admin(), token), context.Time, cancellationToken)));
}
