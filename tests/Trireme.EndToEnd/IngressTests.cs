namespace Trireme.EndToEnd;

/// <summary>The host is a client outside; the proxies run as the supervisors start them, with their own rights.</summary>
public class IngressTests(LabFixture lab)
{
    [Fact]
    public async Task An_Ingress_and_a_Gateway_get_addresses_and_lose_no_request_when_a_pod_goes()
    {
        using var certificate = Gateways.Certificate("door.example");
        var shop = string.Concat(new[] { "door-1", "door-2" }.Select(pod => $$"""
            ---
            {apiVersion: v1, kind: Pod, metadata: {name: {{pod}}, labels: {app: door} },
              spec: {terminationGracePeriodSeconds: 1, containers: [{name: c, image: 'localhost/trireme:dev', args: [demo], readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1} }]} }

            """)) + $$"""
            ---
            {apiVersion: v1, kind: Service, metadata: {name: door}, spec: {selector: {app: door}, ports: [{port: 80, targetPort: 8080}]} }
            ---
            {{Gateways.Secret("door", certificate)}}
            ---
            {apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: door}, spec: {defaultBackend: {service: {name: door, port: {number: 80} } } } }

            """;
        await lab.AskAsync(["apply", "-f", "-"], Gateways.Definitions + shop);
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
        await lab.AskAsync(["wait", "gateways.gateway.networking.k8s.io/door", "--for=condition=Programmed", "--timeout=120s"]);
        await lab.AskAsync(["wait", "ingress/door", "--for=jsonpath={.status.loadBalancer.ingress[0].ip}", "--timeout=120s"]);
        Uri[] doors =
        [
            new($"https://{await lab.KubectlAsync("get", "gateways.gateway.networking.k8s.io/door", "-o", "jsonpath={.status.addresses[0].value}")}/"),
            new($"http://{await lab.KubectlAsync("get", "ingress/door", "-o", "jsonpath={.status.loadBalancer.ingress[0].ip}")}/"),
        ];
        using var http = new HttpClient(new SocketsHttpHandler
        {
            UseProxy = false,
            ConnectTimeout = TimeSpan.FromSeconds(30),
            SslOptions = { RemoteCertificateValidationCallback = (_, shown, _, _) => shown?.GetCertHashString() == certificate.Thumbprint },
        });
        foreach (var door in doors)
        {
            var seen = new HashSet<string>();
            await LabFixture.EventuallyAsync($"both pods answer at {door}", LabFaults.Deadline, async () =>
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
            await AssertServedAsync(http, doors);
        }
        while (!deleting.IsCompleted);

        await deleting;
        await lab.AskAsync(["delete", "--ignore-not-found", "-f", "-"], shop);
        await Gateways.RemoveAsync(lab);
    }

    internal static async Task AssertServedAsync(HttpClient http, params Uri[] doors) =>
        Assert.All(await Task.WhenAll(doors.Select(door => http.GetStringAsync(door))), answer => Assert.StartsWith("Hello from door-", answer, StringComparison.Ordinal));
}
