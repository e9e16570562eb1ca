using Trireme.Api.Routes;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Tests.Registry;
using Trireme.Component.Certificates;

namespace Trireme.ApiServer.Tests.Admission;

public sealed class IngressRestrictionTests
{
    private const string Maps = "/api/v1/namespaces/default/configmaps";

    [Fact]
    public async Task The_ingress_writes_its_records_and_no_other_ConfigMap()
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.PostAsync(Maps, """{"metadata":{"name":"orders"}}""")).Demand(201);
        api.User = new UserInfo(ClusterIdentities.Ingress);

        (await api.PostAsync(Maps, """{"metadata":{"name":"trireme-ingress-hosts.shop"}}""")).Demand(201);
        (await api.DeleteAsync(Maps + "/trireme-ingress-hosts.shop")).Demand(200);
        (await api.PostAsync(Maps, """{"metadata":{"name":"other"}}""")).Demand(403);
        (await api.MergeAsync(Maps + "/orders", """{"data":{"run":"mine"}}""")).Demand(403);
        (await api.DeleteAsync(Maps + "/orders")).Demand(403);
    }

    [Fact]
    public async Task The_ingress_writes_only_the_Secrets_of_automatic_HTTPS()
    {
        const string Secrets = "/api/v1/namespaces/default/secrets";
        var issued = $$"""
            "annotations":{"{{AcmeSecrets.DigestAnnotation}}":"{{AcmeSecrets.DigestOf("a"u8.ToArray())}}"} },"type":"kubernetes.io/tls","data":{"tls.crt":"YQ==","tls.key":"YQ=="} }
            """;
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.PostAsync(Secrets, """{"metadata":{"name":"manual"},"type":"kubernetes.io/tls","data":{"tls.crt":"","tls.key":""}}""")).Demand(201);
        api.User = new UserInfo(ClusterIdentities.Ingress);

        (await api.PostAsync(Secrets, """{"metadata":{"name":"new",""" + issued)).Demand(201);
        (await api.MergeAsync(Secrets + "/manual", """{"metadata":{""" + issued)).Demand(403);
        (await api.PostAsync(Secrets, """{"metadata":{"name":"trireme-acme"}}""")).Demand(403);
    }
}
