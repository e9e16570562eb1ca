using System.Collections.Concurrent;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;
using k8s;
using k8s.Autorest;
using k8s.Models;

namespace Trireme.EndToEnd.Operators;

/// <summary>An operator as .NET teams write it, with the rights of its service account. Its two replicas and its user each talk to another API server.</summary>
public class OperatorTests(LabFixture lab)
{
    private const string Space = "operator";
    private const string Old = "v1alpha1";

    [Fact]
    public async Task An_operator_converts_reconciles_and_finalizes_through_the_loss_of_its_leader()
    {
        using var patience = new CancellationTokenSource(TimeSpan.FromMinutes(5));
        var stop = patience.Token;
        using var certificate = Certificate();
        var manifest = (await File.ReadAllTextAsync(Path.Combine(AppContext.BaseDirectory, "Manifests", "sites.yaml"), stop))
            .Replace("CA_BUNDLE", Convert.ToBase64String(Encoding.ASCII.GetBytes(certificate.ExportCertificatePem())), StringComparison.Ordinal);
        await Shell.RunAsync("kubectl", ["create", "-f", "-"], lab.Environment, manifest);
        await using var firstWebhook = await WebhookServer.StartAsync(lab, Space, "first", () => Task.FromResult(certificate), (_, request) => Site.Convert(request));
        await using var secondWebhook = await WebhookServer.StartAsync(lab, Space, "second", () => Task.FromResult(certificate), (_, request) => Site.Convert(request));

        var servers = await LabFixture.StraightKubeconfigsAsync();
        using var user = new Kubernetes(KubernetesClientConfiguration.BuildConfigFromConfigFile(servers[2]));
        var sites = user.CustomObjects;
        var token = (await lab.KubectlAsync("create", "token", "site-operator", "-n", Space)).Trim();
        var directory = new ConcurrentDictionary<string, string>();
        await using var first = new SiteOperator(WithToken(servers[0], token), Space, "first", directory);
        await using var second = new SiteOperator(WithToken(servers[1], token), Space, "second", directory);

        // The user still writes and watches the old version, which the operator knows nothing of. A dry run passes when the server knows the kind and has found the webhook.
        var shop = new { apiVersion = $"{Site.Group}/{Old}", kind = "Site", metadata = new { name = "shop" }, spec = new { address = "shop.example:80" } };
        await ShowsAsync("shop.example:80", async () => AddressOf(await sites.CreateNamespacedCustomObjectAsync(shop, Site.Group, Old, Space, Site.Plural, dryRun: "All", cancellationToken: stop)));
        var before = await sites.ListNamespacedCustomObjectAsync<SiteList>(Site.Group, Old, Space, Site.Plural, cancellationToken: stop);
        var watched = WatchAsync(before.Metadata.ResourceVersion);
        await sites.CreateNamespacedCustomObjectAsync(shop, Site.Group, Old, Space, Site.Plural, cancellationToken: stop);
        var site = await ReconciledAsync(1, "https://shop.example:80");
        Assert.Equal(new SiteSpec("shop.example", 80), site.Spec);
        Assert.Equal([SiteOperator.Finalizer], site.Finalizers());

        var moved = await Assert.ThrowsAsync<HttpOperationException>(() => PatchAsync("v1", """{"spec":{"host":"elsewhere.example"}}"""));
        Assert.Equal(HttpStatusCode.UnprocessableEntity, moved.Response.StatusCode);
        var cause = Assert.Single(KubernetesJson.Deserialize<V1Status>(moved.Response.Content).Details.Causes);
        Assert.Equal("spec.host", cause.Field);
        Assert.EndsWith("a site does not move", cause.Message, StringComparison.Ordinal);

        // The leader's webhook goes with it, and stays among the endpoints, as that of a lost machine does.
        var (leader, webhook, successor) = site.Status!.Replica == "first" ? (first, firstWebhook, "second") : (second, secondWebhook, "first");
        await leader.StopAsync();
        await webhook.StopAsync(stop);
        await PatchAsync(Old, """{"spec":{"address":"shop.example:443"}}""");
        Assert.Equal(successor, (await ReconciledAsync(2, "https://shop.example:443")).Status!.Replica);
        var lease = await user.CoordinationV1.ReadNamespacedLeaseAsync(SiteOperator.Lease, Space, cancellationToken: stop);
        Assert.Equal(successor, lease.Spec.HolderIdentity);
        Assert.True(lease.Spec.LeaseTransitions > 0);
        foreach (var server in servers)
        {
            using var client = new Kubernetes(KubernetesClientConfiguration.BuildConfigFromConfigFile(server));
            await ShowsAsync("shop.example:443", async () => AddressOf(await client.CustomObjects.GetNamespacedCustomObjectAsync(Site.Group, Old, Space, Site.Plural, "shop", stop)));
        }

        // What it owns comes back while the site is there, and goes with it.
        await user.CoreV1.DeleteNamespacedConfigMapAsync("shop", Space, cancellationToken: stop);
        await ShowsAsync("https://shop.example:443", OwnedAsync);
        await sites.DeleteNamespacedCustomObjectAsync(Site.Group, Old, Space, Site.Plural, "shop", cancellationToken: stop);
        Assert.Equal(["Added shop.example:80", "Modified shop.example:80", "Modified shop.example:443", "Deleted shop.example:443"], (await watched).Distinct());
        Assert.Empty(directory);
        await ShowsAsync("", OwnedAsync);

        await Task.WhenAll(first.StopAsync(), second.StopAsync());
        await lab.KubectlAsync("delete", $"crd/{Site.Plural}.{Site.Group}", "namespace/" + Space);

        Task PatchAsync(string version, string patch) =>
            sites.PatchNamespacedCustomObjectAsync(new V1Patch(patch, V1Patch.PatchType.MergePatch), Site.Group, version, Space, Site.Plural, "shop", cancellationToken: stop);

        Task<Site> ReadAsync() => sites.GetNamespacedCustomObjectAsync<Site>(Site.Group, "v1", Space, Site.Plural, "shop", stop);

        async Task<string> OwnedAsync() =>
            string.Join(' ', (await user.CoreV1.ListNamespacedConfigMapAsync(Space, labelSelector: "site=shop", cancellationToken: stop)).Items.Select(owned => owned.Data["url"]));

        async Task<Site> ReconciledAsync(int generation, string url)
        {
            await ShowsAsync($"generation {generation}", async () => $"generation {(await ReadAsync()).Status?.ObservedGeneration}");
            Assert.Equal((url, url), (await OwnedAsync(), directory["shop"]));
            return await ReadAsync();
        }

        async Task<List<string>> WatchAsync(string from)
        {
            var seen = new List<string>();
            await foreach (var (type, changed) in sites.WatchListNamespacedCustomObjectAsync(Site.Group, Old, Space, Site.Plural, resourceVersion: from, cancellationToken: stop))
            {
                seen.Add($"{type} {AddressOf(changed)}");
                if (type == WatchEventType.Deleted)
                {
                    break;
                }
            }

            return seen;
        }

        Task ShowsAsync(string expected, Func<Task<string>> look) => LabFixture.EventuallyAsync($"'{expected}' is seen", TimeSpan.FromMinutes(2), async () =>
        {
            try
            {
                var seen = await look();
                return (seen == expected, $"{seen}\n{first.LastError}\n{second.LastError}");
            }
            catch (HttpOperationException e)
            {
                return (false, e.Message);
            }
        });
    }

    private static string AddressOf(object site) => ((JsonElement)site).GetProperty("spec").GetProperty("address").GetString()!;

    private static KubernetesClientConfiguration WithToken(string kubeconfig, string token)
    {
        var admin = KubernetesClientConfiguration.BuildConfigFromConfigFile(kubeconfig);
        return new KubernetesClientConfiguration { Host = admin.Host, SslCaCerts = admin.SslCaCerts, AccessToken = token };
    }

    private static X509Certificate2 Certificate()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=site-operator", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName($"webhook.{Space}.svc");
        request.CertificateExtensions.Add(names.Build());
        return request.CreateSelfSigned(DateTimeOffset.UtcNow.AddHours(-1), DateTimeOffset.UtcNow.AddHours(1));
    }
}
