using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Client;
using Trireme.Cluster.Manifests;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Manifests;

public class DefaultIngressTests
{
    [Theory]
    [InlineData("nothing", "true")]
    [InlineData("another default", "false")]
    [InlineData("an Ingress without a class", "false")]
    public async Task A_cluster_gets_the_class_once_and_as_its_default_only_if_that_takes_nothing_from_another(string has, string isDefault)
    {
        await using var api = new TestApi();
        var (settings, token) = (new NamespacedName("kube-system", "trireme-config"), TestContext.Current.CancellationToken);
        api.Seed(new ConfigMap { Metadata = new ObjectMeta { Namespace = settings.Namespace, Name = settings.Name } });
        api.Seed(new IngressClass
        {
            Metadata = new ObjectMeta { Name = "other", Annotations = new() { [WellKnownAnnotations.IsDefaultIngressClass] = has == "another default" ? "true" : "false" } },
            Spec = new() { Controller = "example.com/other" },
        });
        api.Seed(new Ingress
        {
            Metadata = new ObjectMeta { Namespace = "default", Name = "shop" },
            Spec = new() { IngressClassName = has == "an Ingress without a class" ? null : "other", DefaultBackend = new() { Service = new() { Name = "shop", Port = new() { Number = 80 } } } },
        });

        await DefaultIngress.EnsureAsync(api, settings, token);
        Assert.Equal(isDefault, api.Peek<IngressClass>(null, "trireme")!.Metadata.Annotations![WellKnownAnnotations.IsDefaultIngressClass]);

        await api.DeleteAsync<IngressClass>(null, "trireme", null, token);
        await DefaultIngress.EnsureAsync(api, settings, token);
        Assert.Null(api.Peek<IngressClass>(null, "trireme"));
    }
}
