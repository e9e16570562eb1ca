using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Trireme.EndToEnd;

/// <summary>The host is a client outside; the proxies run as the supervisors start them, with their own rights.</summary>
public class IngressTests(LabFixture lab)
{
    private static readonly (string Kind, string Plural)[] s_kinds = [("GatewayClass", "gatewayclasses"), ("Gateway", "gateways"), ("HTTPRoute", "httproutes")];

    [Fact]
    public async Task An_Ingress_and_a_Gateway_get_addresses_and_lose_no_request_when_a_pod_goes()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var certificate = new CertificateRequest("CN=door.example", key, HashAlgorithmName.SHA256).CreateSelfSigned(DateTimeOffset.UtcNow.AddHours(-1), DateTimeOffset.UtcNow.AddHours(1));
        var definitions = string.Concat(s_kinds.Select(k => $$"""
            ---
            apiVersion: apiextensions.k8s.io/v1
            kind: CustomResourceDefinition
            metadata: {name: {{k.Plural}}.gateway.networking.k8s.io, annotations: {api-approved.kubernetes.io: 'unapproved, for tests'} }
            spec:
              group: gateway.networking.k8s.io
              scope: {{(k.Kind == "GatewayClass" ? "Cluster" : "Namespaced")}}
              names: {kind: {{k.Kind}}, plural: {{k.Plural}} }
              versions: [{name: v1, served: true, storage: true, subresources: {status: {} }, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true} } }]

            """));
        var shop = string.Concat(new[] { "door-1", "door-2" }.Select(pod => $$"""
            ---
            {apiVersion: v1, kind: Pod, metadata: {name: {{pod}}, labels: {app: door} },
              spec: {terminationGracePeriodSeconds: 1, containers: [{name: c, image: 'localhost/trireme:dev', args: [demo], readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1} }]} }

            """)) + $$"""
            ---
            {apiVersion: v1, kind: Service, metadata: {name: door}, spec: {selector: {app: door}, ports: [{port: 80, targetPort: 8080}]} }
            ---
            {apiVersion: v1, kind: Secret, metadata: {name: door}, data: {tls.crt: {{Base64(certificate.ExportCertificatePem())}}, tls.key: {{Base64(key.ExportPkcs8PrivateKeyPem())}} } }
            ---
            {apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: door}, spec: {defaultBackend: {service: {name: door, port: {number: 80} } } } }

            """;
        await lab.AskAsync(["apply", "-f", "-"], definitions + shop);
        await lab.AskAsync(["apply", "-f", "-"], """
            apiVersion: gateway.networking.k8s.io/v1
            kind: Gateway
            metadata: {name: door}
            spec: {gatewayClassName: trireme, listeners: [{name: https, port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: door}]}}]}
            ---
            apiVersion: gateway.networking.k8s.io/v1
            kind: HTTPRoute
            metadata: {name: door}
            spec: {parentRefs: [{name: door}], rules: [{matches: [{path: {type: RegularExpression, value: '/.*'}}], backendRefs: [{name: door, port: 80}]}]}
            """);
        await lab.KubectlAsync("wait", "gateways.gateway.networking.k8s.io/door", "--for=condition=Programmed", "--timeout=120s");
        await lab.KubectlAsync("wait", "ingress/door", "--for=jsonpath={.status.loadBalancer.ingress[0].ip}", "--timeout=120s");
        Uri[] doors =
        [
            new($"https://{await lab.KubectlAsync("get", "gateways.gateway.networking.k8s.io/door", "-o", "jsonpath={.status.addresses[0].value}")}/"),
            new($"http://{await lab.KubectlAsync("get", "ingress/door", "-o", "jsonpath={.status.loadBalancer.ingress[0].ip}")}/"),
        ];
        using var http = new HttpClient(new SocketsHttpHandler
        {
            UseProxy = false,
            ConnectTimeout = TimeSpan.FromSeconds(5),
            SslOptions = { RemoteCertificateValidationCallback = (_, shown, _, _) => shown?.GetCertHashString() == certificate.Thumbprint },
        });
        foreach (var door in doors)
        {
            var seen = new HashSet<string>();
            await LabFixture.EventuallyAsync($"both pods answer at {door}", TimeSpan.FromMinutes(2), async () =>
            {
                var asking = http.GetStringAsync(door);
                await ((Task)asking).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                seen.Add(asking.IsCompletedSuccessfully ? asking.Result.Trim() : asking.Exception?.Message ?? "no answer");
                return (seen.IsSupersetOf(["Hello from door-1", "Hello from door-2"]), string.Join("; ", seen));
            });
        }

        var deleting = lab.AskAsync(["delete", "pod/door-1", "--ignore-not-found"]);
        do
        {
            Assert.All(await Task.WhenAll(doors.Select(door => http.GetStringAsync(door))), answer => Assert.StartsWith("Hello from door-", answer, StringComparison.Ordinal));
        }
        while (!deleting.IsCompleted);

        await deleting;
        await lab.AskAsync(["delete", "--ignore-not-found", "-f", "-"], shop + definitions);
        await LabFixture.EventuallyAsync("their Services are gone", TimeSpan.FromMinutes(2), async () =>
            await lab.AskAsync(["get", "services", "-A", "-l", "trireme.dev/ingress", "-o", "name"]) is var left && left.Trim().Length == 0 ? (true, "") : (false, left));
        await lab.AskAsync(["-n", "kube-system", "delete", "lease/trireme-ingress", "--ignore-not-found"]);

        static string Base64(string text) => Convert.ToBase64String(Encoding.ASCII.GetBytes(text));
    }
}
