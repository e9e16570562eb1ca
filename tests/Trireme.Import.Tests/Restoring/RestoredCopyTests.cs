using Trireme.Import.Reading;
using Trireme.Import.Restoring.Copies;
using static Trireme.Import.Tests.Restoring.RestoreOrderTests;
using static Trireme.Import.Tests.Restoring.Shop;

namespace Trireme.Import.Tests.Restoring;

/// <summary>A copy reaches neither its original nor what that uses outside, unless the user allows it.</summary>
public sealed class RestoredCopyTests(RunningCluster running) : IClassFixture<RunningCluster>
{
    [Theory]
    [InlineData(CopyAccess.None)]
    [InlineData(CopyAccess.CustomResources)]
    [InlineData(CopyAccess.Api)]
    [InlineData(CopyAccess.Network)]
    [InlineData(CopyAccess.Traffic)]
    [InlineData(CopyAccess.Jobs)]
    [InlineData(CopyAccess.Host)]
    [InlineData(CopyAccess.Volumes)]
    public async Task Each_way_out_is_closed_unless_it_is_the_one_that_is_allowed(CopyAccess allowed)
    {
        using var shop = await CreateAsync(running);
        await FurnishAsync(shop);
        var original = await shop.AwaitPodAsync("db-0", "good");
        await shop.BackUpAsync();
        var copy = $"{shop.Name}-copy";
        shop.Options = new() { Move = (shop.Name, copy), CopyAccess = allowed };

        var plan = await shop.RestoreAsync();

        await AssertOpenAsync(CopyAccess.CustomResources, "Kustomization", "app", "prune");
        await AssertOpenAsync(CopyAccess.CustomResources, "Secret", "shared", "replicate-to");
        await AssertOpenAsync(CopyAccess.Network, "NetworkPolicy", "open", "192.0.2.0/24");
        await AssertOpenAsync(CopyAccess.Network, "Service", "mail", "example.org");
        await AssertOpenAsync(CopyAccess.Network, "Endpoints", "legacy", "192.0.2.9");
        await AssertOpenAsync(CopyAccess.Traffic, "Service", "web", "LoadBalancer");
        await AssertOpenAsync(CopyAccess.Traffic, "Service", "web", "shop.example.org");
        await AssertOpenAsync(CopyAccess.Traffic, "Ingress", "web", "defaultBackend");
        await AssertOpenAsync(CopyAccess.Jobs, "CronJob", "bill", "\"suspend\":false");
        await AssertOpenAsync(CopyAccess.Host, "Deployment", "files", "hostPath");
        await AssertOpenAsync(CopyAccess.Volumes, "Deployment", "media", "nfs");
        await AssertOpenAsync(CopyAccess.Api, "NetworkPolicy", CopyNetwork.PolicyName, "192.0.2.1/32");
        var confinement = await shop.FindAsync("NetworkPolicy", $"{copy}/{CopyNetwork.PolicyName}");
        Assert.Equal(allowed == CopyAccess.Network, confinement is null);
        Assert.Equal(
            [copy, $"system:serviceaccounts:{copy}"],
            (await shop.FindAsync("RoleBinding", $"{copy}/read"))!
                .Root.Objects("subjects")
                .Select(subject => subject.GetString("namespace") ?? subject.Text("name"))
        );
        Assert.Equal(
            allowed != CopyAccess.Host,
            plan.Effects.NotRestored.Any(line => line.Contains("--copy-allow host", StringComparison.Ordinal))
        );
        await shop.AwaitAsync("Pod", $"{copy}/db-0", pod => pod.Status.Text("phase") == "Running");
        Assert.Equal(original, await shop.AwaitPodAsync("db-0", "good"));

        async Task AssertOpenAsync(CopyAccess access, string kind, string name, string text)
        {
            var copied = await shop.FindAsync(kind, $"{copy}/{name}");
            copied?.Metadata.Node!.Remove("managedFields");
            var isOpen = copied?.ToString().Contains(text, StringComparison.Ordinal) == true;
            Assert.True(isOpen == (allowed == access), $"{kind} {name}: {copied}");
        }
    }

    [Fact]
    public async Task A_copy_is_refused_where_it_cannot_be_confined_or_could_get_the_originals_storage()
    {
        using var shop = await CreateAsync(running);
        using var other = await CreateAsync(running);
        await shop.DeployDatabaseAsync("good");
        await shop.ApplyAsync("PersistentVolumeClaim", "share", ClaimSpec);
        await other.ApplyAsync("Deployment", "blog", Workload("blog", PodSpec("blog")));
        await shop.BackUpAsync();

        shop.Options = new() { Move = (shop.Name, other.Name) };
        AssertHas(
            (await shop.PlanAsync()).Problems,
            "Deployment blog would lose its connections",
            "--copy-allow volumes"
        );

        shop.Options = shop.Options with { CopyAccess = CopyAccess.Network | CopyAccess.Volumes };
        Assert.Empty((await shop.PlanAsync()).Problems);
    }

    private static async Task FurnishAsync(Shop shop)
    {
        const string Backend = "spec: {defaultBackend: {service: {name: web, port: {number: 80}}}}";
        await shop.DeployDatabaseAsync("good");

        // A server on the loopback interface does not publish its address.
        await shop.ApplyAsync(
            "EndpointSlice",
            "default/servers",
            "metadata: {labels: {kubernetes.io/service-name: kubernetes}}, addressType: IPv4, "
                + "endpoints: [{addresses: [192.0.2.1]}], ports: [{port: 6443}]"
        );
        await shop.ApplyAsync("Kustomization", "app", $"spec: {{targetNamespace: {shop.Name}, prune: true}}");
        await shop.ApplyAsync(
            "Secret",
            "shared",
            "metadata: {annotations: {replicator.v1.mittwald.de/replicate-to: a}}"
        );
        await shop.ApplyAsync(
            "NetworkPolicy",
            "open",
            "spec: {podSelector: {}, egress: [{to: [{ipBlock: {cidr: 192.0.2.0/24}}]}]}"
        );
        await shop.ApplyAsync("Service", "mail", "spec: {type: ExternalName, externalName: mail.example.org}");
        await shop.ApplyAsync("Endpoints", "legacy", "subsets: [{addresses: [{ip: 192.0.2.9}], ports: [{port: 80}]}]");
        await shop.ApplyAsync(
            "Service",
            "web",
            "metadata: {annotations: {external-dns.alpha.kubernetes.io/hostname: shop.example.org}}, "
                + "spec: {type: LoadBalancer, externalTrafficPolicy: Local, ports: [{port: 80}]}"
        );
        await shop.ApplyAsync("Ingress", "web", Backend);
        await shop.ApplyAsync(
            "CronJob",
            "bill",
            $"spec: {{schedule: '@yearly', jobTemplate: {{spec: {{template: {{{PodSpec("bill", "restartPolicy: Never")}}}}}}}}}"
        );
        await shop.ApplyAsync("Deployment", "files", Idle("files", "hostPath: {path: /srv}"));
        await shop.ApplyAsync("Deployment", "media", Idle("media", "nfs: {server: 192.0.2.8, path: /}"));
        await shop.ApplyAsync(
            "RoleBinding",
            "read",
            "roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}, subjects: ["
                + $"{{kind: ServiceAccount, namespace: {shop.Name}, name: default}}, "
                + $"{{kind: Group, name: 'system:serviceaccounts:{shop.Name}'}}]"
        );

        static string Idle(string name, string volume) =>
            Workload(name, PodSpec(name, $"volumes: [{{name: v, {volume}}}]"), "replicas: 0");
    }
}
