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

    [Theory]
    [InlineData("/api/v1", """ "involvedObject":{"namespace":"default"},"source":{"component":"WHO"} """)]
    [InlineData("/api/v1", """ "involvedObject":{"namespace":"default"},"reportingComponent":"WHO" """)]
    [InlineData("/apis/events.k8s.io/v1", """ "regarding":{"namespace":"default"},"reportingController":"WHO","reportingInstance":"i","eventTime":"2027-01-01T00:00:00.000000Z","action":"a","type":"Warning" """)]
    public async Task Only_the_ingress_writes_events_in_its_name(string version, string fields)
    {
        var events = $"{version}/namespaces/default/events";
        string Event(string name, string who) => $$"""{"metadata":{"name":"{{name}}"},"reason":"ReleaseFailing",{{fields.Replace("WHO", who, StringComparison.Ordinal)}} }""";
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        api.Allows = question => question.Verb != "impersonate";
        api.User = new UserInfo(ClusterIdentities.Ingress);
        (await api.PostAsync(events, Event("real", "trireme-ingress"))).Demand(201);

        foreach (var user in new UserInfo[] { new("tenant"), new("system:node:a", UserInfo.NodesGroup) })
        {
            api.User = user;
            (await api.PostAsync(events, Event("forged", "trireme-ingress"))).Demand(403);
            (await api.MergeAsync("/api/v1/namespaces/default/events/real", """{"message":"changed"}""")).Demand(403);
        }

        (await api.PostAsync(events, Event("own", "kubelet"))).Demand(201);
        (await api.DeleteAsync(events + "/real")).Demand(200);
    }

    [Fact]
    public async Task An_administrator_restores_its_events_and_they_hold_up_no_deletion_of_their_namespace()
    {
        const string Events = "/api/v1/namespaces/default/events";
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.PostAsync(Events, """{"metadata":{"name":"e"},"involvedObject":{"namespace":"default"},"source":{"component":"trireme-ingress"}}""")).Demand(201);

        api.Allows = question => question.Verb != "impersonate";
        api.User = new UserInfo("system:kube-controller-manager");
        (await api.DeleteAsync(Events)).Demand(200);
        (await api.GetAsync(Events + "/e")).Demand(404);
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
