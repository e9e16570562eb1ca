using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json.Nodes;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Client;
using Trireme.Client.LeaderElection;
using Trireme.TestKit;
using Trireme.TestKit.Client;
using Trireme.TestKit.Network;

namespace Trireme.Ingress.Tests;

/// <summary>The real API in this process, replicas, and backends. Whatever address the API names is the loopback address here.</summary>
public class Rig : IAsyncLifetime
{
    private const string GatewayGroup = "gateway.networking.k8s.io";

    private static readonly Dictionary<string, (string Version, string Plural)> s_kinds = new()
    {
        ["Namespace"] = ("v1", "namespaces"),
        ["Service"] = ("v1", "services"),
        ["Secret"] = ("v1", "secrets"),
        ["ResourceQuota"] = ("v1", "resourcequotas"),
        ["ConfigMap"] = ("v1", "configmaps"),
        ["EndpointSlice"] = ("discovery.k8s.io/v1", "endpointslices"),
        ["Ingress"] = ("networking.k8s.io/v1", "ingresses"),
        ["IngressClass"] = ("networking.k8s.io/v1", "ingressclasses"),
        ["CustomResourceDefinition"] = ("apiextensions.k8s.io/v1", "customresourcedefinitions"),
        ["GatewayClass"] = (GatewayGroup + "/v1", "gatewayclasses"),
        ["Gateway"] = (GatewayGroup + "/v1", "gateways"),
        ["HTTPRoute"] = (GatewayGroup + "/v1", "httproutes"),
        ["GRPCRoute"] = (GatewayGroup + "/v1", "grpcroutes"),
        ["TLSRoute"] = (GatewayGroup + "/v1", "tlsroutes"),
        ["BackendTLSPolicy"] = (GatewayGroup + "/v1", "backendtlspolicies"),
        ["ReferenceGrant"] = (GatewayGroup + "/v1beta1", "referencegrants"),
    };

    private readonly ConcurrentBag<IAsyncDisposable> _owned = [];
    private int _namespaces;

    public TestApi Api { get; } = new();

    internal static CancellationToken Token => TestContext.Current.CancellationToken;

    public virtual ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_owned.Select(o => o.DisposeAsync().AsTask()));
        await Api.DisposeAsync();
    }

    internal Replica Start(string node = "one", Func<IngressOptions, IngressOptions>? change = null, TimeProvider? time = null)
    {
        var options = new IngressOptions
        {
            NodeName = node,
            NodeAddress = IPAddress.Parse("192.0.2.1"),
            HealthPort = FreePort.Next(),
            ShutdownDelay = TimeSpan.Zero,
            ShutdownGrace = TimeSpan.Zero,
            Election = new LeaderElectionOptions { Name = "trireme-ingress", RetryPeriod = TimeSpan.FromMilliseconds(100) },
            Locate = address => new IPEndPoint(IPAddress.Loopback, address.Port),
            Resolve = (host, _) => Task.FromResult<IPAddress[]>(IPAddress.TryParse(host.AsSpan(..^".test".Length), out var address) ? [address] : []),
        };
        return Own(new Replica(change?.Invoke(options) ?? options, Api, time ?? TimeProvider.System));
    }

    internal T Own<T>(T thing)
        where T : IAsyncDisposable
    {
        _owned.Add(thing);
        return thing;
    }

    /// <summary>Definitions that check nothing and know no defaults.</summary>
    internal async Task InstallGatewayApiAsync()
    {
        foreach (var (kind, (version, plural)) in s_kinds.Where(k => k.Value.Version.StartsWith(GatewayGroup, StringComparison.Ordinal)))
        {
            await ApplyAsync("CustomResourceDefinition", null, $"{plural}.{GatewayGroup}", $$"""
                spec:
                  group: {{GatewayGroup}}
                  scope: {{(kind == "GatewayClass" ? "Cluster" : "Namespaced")}}
                  names: {kind: {{kind}}, plural: {{plural}} }
                  versions:
                  - {name: {{version.Split('/')[1]}}, served: true, storage: true, subresources: {status: {} }, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true} } }
                """, "annotations: {api-approved.kubernetes.io: 'unapproved, for tests'}");
        }

        foreach (var kind in s_kinds.Keys)
        {
            await Eventually.HoldsAsync(async () => await GetAsync(kind, null, "") is not null, $"{kind} is served");
        }
    }

    internal async Task<string> NewNamespaceAsync(string labels = "")
    {
        var name = $"n{Interlocked.Increment(ref _namespaces)}";
        await ApplyAsync("Namespace", null, name, "", $"labels: {{{labels}}}");
        return name;
    }

    /// <summary>Returns the API server's warnings.</summary>
    internal async Task<string> ApplyAsync(string kind, string? @namespace, string name, string yaml, string metadata = "")
    {
        var text = $"apiVersion: {s_kinds[kind].Version}\nkind: {kind}\nmetadata:\n  name: {name}\n  {metadata}\n{yaml}\n";
        using var answer = await Api.SendAsync(HttpMethod.Patch, PathOf(kind, @namespace, name) + "?fieldManager=test&force=true", Encoding.UTF8.GetBytes(text), "application/apply-patch+yaml", Token);
        Assert.True(answer.IsSuccessStatusCode, await answer.Content.ReadAsStringAsync(Token));
        return answer.Header("Warning") ?? "";
    }

    internal async Task PatchStatusAsync(string kind, string? @namespace, string name, string json)
    {
        var body = Encoding.UTF8.GetBytes($$"""{"status":{{json}} }""");
        using var answer = await Api.SendAsync(HttpMethod.Patch, PathOf(kind, @namespace, name) + "/status", body, "application/merge-patch+json", Token);
        Assert.True(answer.IsSuccessStatusCode, await answer.Content.ReadAsStringAsync(Token));
    }

    internal async Task DeleteAsync(string kind, string? @namespace, string name)
    {
        using var answer = await Api.SendAsync(HttpMethod.Delete, PathOf(kind, @namespace, name), null, null, Token);
        answer.EnsureSuccessStatusCode();
    }

    internal async Task<JsonNode?> GetAsync(string kind, string? @namespace, string name)
    {
        using var answer = await Api.SendAsync(HttpMethod.Get, PathOf(kind, @namespace, name).TrimEnd('/'), null, null, Token);
        return answer.IsSuccessStatusCode ? JsonNode.Parse(await answer.Content.ReadAsStringAsync(Token)) : null;
    }

    /// <summary>Waits until a status has all these parts: <c>TYPE=STATUS/REASON</c> of the present generation, after <c>LISTENER:</c> or <c>PARENT-INDEX:</c> if it is theirs.</summary>
    internal Task SaysAsync(string kind, string? @namespace, string name, params string[] parts) => BecomesAsync("", async () =>
    {
        var obj = await GetAsync(kind, @namespace, name);
        var said = Conditions("", obj?["status"])
            .Concat(((obj?["status"]?["parents"] ?? obj?["status"]?["ancestors"])?.AsArray() ?? []).SelectMany((parent, i) => Conditions($"{i}:", parent)))
            .Concat((obj?["status"]?["listeners"]?.AsArray() ?? []).SelectMany(l => Conditions($"{l!["name"]}:", l)
                .Append($"{l["name"]}:routes={l["attachedRoutes"]}").Append($"{l["name"]}:kinds={string.Join(',', l["supportedKinds"]!.AsArray().Select(k => k!["kind"]))}"))).ToList();
        return parts.All(said.Contains) ? "" : $"no {string.Join(' ', parts.Except(said))} in {string.Join(' ', said)}";

        IEnumerable<string> Conditions(string prefix, JsonNode? holder) => (holder?["conditions"]?.AsArray() ?? [])
            .Where(c => $"{c!["observedGeneration"]}" == $"{obj!["metadata"]!["generation"]}").Select(c => $"{prefix}{c!["type"]}={c["status"]}/{c["reason"]}");
    });

    internal static async Task BecomesAsync(string wanted, Func<Task<string>> look)
    {
        using var deadline = Eventually.Deadline();
        var seen = await look();
        while (seen != wanted && !deadline.IsCancellationRequested)
        {
            await Task.Delay(10, CancellationToken.None);
            seen = await look();
        }

        Assert.True(seen == wanted, $"wanted \"{wanted}\", saw \"{seen}\"");
    }

    /// <summary>A Service with the port 80, called <c>web</c>, and one backend that says the Service's name.</summary>
    internal async Task<Echo> ServiceAsync(string @namespace, string name, string? appProtocol = null, X509Certificate2? certificate = null)
    {
        var echo = Own(await Echo.StartAsync(name, certificate));
        await ApplyAsync("Service", @namespace, name, $"spec: {{ports: [{{name: web, port: 80, appProtocol: {appProtocol ?? "http"}}}]}}");
        await EndpointAsync(@namespace, name, name, echo.Port);
        return echo;
    }

    internal Task EndpointAsync(string @namespace, string service, string slice, int port, string conditions = "ready: true", string address = "10.201.0.1") => ApplyAsync(
        "EndpointSlice",
        @namespace,
        slice,
        $"addressType: IPv4\nports: [{{name: web, port: {port}}}]\nendpoints: [{{addresses: [{address}], targetRef: {{kind: Pod, name: {slice}, uid: uid-{slice}}}, conditions: {{{conditions}}}}}]",
        $"labels: {{kubernetes.io/service-name: {service}}}");

    /// <summary>A Secret with a certificate whose subject is <paramref name="subject"/>.</summary>
    internal Task CertificateAsync(string @namespace, string name, string subject)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var certificate = new CertificateRequest($"CN={subject}", key, HashAlgorithmName.SHA256).CreateSelfSigned(DateTimeOffset.UtcNow.AddHours(-1), DateTimeOffset.UtcNow.AddHours(1));
        return ApplyAsync("Secret", @namespace, name, $"type: kubernetes.io/tls\ndata: {{tls.crt: {Base64(certificate.ExportCertificatePem())}, tls.key: {Base64(key.ExportPkcs8PrivateKeyPem())}}}");

        static string Base64(string text) => Convert.ToBase64String(Encoding.ASCII.GetBytes(text));
    }

    /// <summary>A client whose connections all go where the nodes' rules would lead those to a port of a front's Service.</summary>
    internal async Task<Visitor> VisitorAsync(string @namespace, string service, string port = "http-80", string node = "one")
    {
        int? Find() => Api.Peek<EndpointSlice>(@namespace, $"{service}.{node}")?.Ports?.Find(p => p.Name == port)?.Port;
        await Eventually.HoldsAsync(() => Find() is not null, $"{service} has the port {port} on {node}");
        return Own(new Visitor(Find()!.Value, port.StartsWith("https", StringComparison.Ordinal)));
    }

    /// <summary>Does what the load balancer does.</summary>
    internal async Task GiveAddressAsync(string @namespace, string service, string address)
    {
        await Eventually.HoldsAsync(() => Api.Peek<Service>(@namespace, service) is not null, $"{service} is made");
        await PatchStatusAsync("Service", @namespace, service, $$"""{"loadBalancer":{"ingress":[{"ip":"{{address}}"}]} }""");
    }

    private static string PathOf(string kind, string? @namespace, string name) =>
        $"/{(s_kinds[kind].Version == "v1" ? "api" : "apis")}/{s_kinds[kind].Version}{(@namespace is null ? "" : "/namespaces/" + @namespace)}/{s_kinds[kind].Plural}/{name}";
}

/// <summary>With one replica, Gateway API, and both classes.</summary>
public sealed class ServingRig : Rig
{
    public override async ValueTask InitializeAsync()
    {
        Start();
        await InstallGatewayApiAsync();
        await ApplyAsync("IngressClass", null, "trireme", "spec: {controller: trireme.dev/ingress-controller}", "annotations: {trireme.dev/ssl-redirect: 'false'}");
    }

    /// <summary>The Gateway <c>g</c> with one plain listener, and a route to it.</summary>
    internal async Task<Visitor> RouteAsync(string @namespace, string rules, string kind = "HTTPRoute")
    {
        await ApplyAsync("Gateway", @namespace, "g", "spec: {gatewayClassName: trireme, listeners: [{name: http, port: 80, protocol: HTTP}]}");
        await ApplyAsync(kind, @namespace, "r", $"spec:\n  parentRefs: [{{name: g}}]\n  rules:\n  {rules.ReplaceLineEndings("\n  ")}");

        // The replica writes a status after it serves what that says; and when it has seen its own slice it has seen those before.
        await SaysAsync("Gateway", @namespace, "g", "http:Programmed=True/Programmed");
        await SaysAsync(kind, @namespace, "r", "0:Accepted=True/Accepted");
        return await VisitorAsync(@namespace, "trireme-gateway-g");
    }
}

internal sealed class Replica : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly int _healthPort;

    public Replica(IngressOptions options, IApiClient client, TimeProvider time) =>
        (_healthPort, Ended) = (options.HealthPort, Task.Run(() => IngressHost.RunAsync(options, client, NullLoggerFactory.Instance, time, _stop.Token)));

    public Task Ended { get; }

    public void Stop() => _stop.Cancel();

    /// <summary>Status and text, or <c>closed</c>.</summary>
    public async Task<string> AskAsync(string path)
    {
        using var client = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        try
        {
            using var answer = await client.GetAsync($"http://127.0.0.1:{_healthPort}{path}");
            return path == "/metrics" ? await answer.Content.ReadAsStringAsync() : $"{(int)answer.StatusCode}";
        }
        catch (Exception e) when (e is HttpRequestException or SocketException)
        {
            return "closed";
        }
    }

    public async ValueTask DisposeAsync()
    {
        Stop();
        await Ended;
    }
}
