using System.Text;
using System.Text.Json.Nodes;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Routes;
using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

/// <summary>A namespace with a host of its own and the Service <c>a</c>, for Ingresses with annotations.</summary>
internal sealed class Site(Rig rig, string space, Echo backend)
{
    private int _changes;

    public string Namespace => space;

    public string Host { get; set; } = $"{space}.test";

    public string PathType { get; set; } = "ImplementationSpecific";

    public Echo Backend => backend;

    public bool HasTls { get; private set; }

    public Visitor Plain { get; private set; } = null!;

    public Visitor Secure { get; private set; } = null!;

    public static async Task<Site> CreateAsync(Rig rig, bool tls = false)
    {
        var space = await rig.NewNamespaceAsync();
        await (tls ? rig.CertificateAsync(space, "tls", "site") : Task.CompletedTask);
        return new Site(rig, space, await rig.ServiceAsync(space, "a")) { HasTls = tls };
    }

    public static string Login(string credentials) =>
        $"Authorization: Basic {Convert.ToBase64String(Encoding.UTF8.GetBytes(credentials))}";

    /// <summary>Applies an Ingress, waits until it is served, and returns the API server's warnings.</summary>
    /// <param name="name">Of the Ingress.</param>
    /// <param name="route"><c>PATH[ SERVICE]</c>.</param>
    /// <param name="annotations"><c>NAME=VALUE</c>. A name without a domain is one of ingress-nginx.</param>
    public async Task<string> ApplyAsync(string name, string route, params string[] annotations)
    {
        var json = new JsonObject();
        foreach (var pair in annotations.Select(annotation => annotation.Split('=', 2)))
        {
            json[pair[0].Contains('/', StringComparison.Ordinal) ? pair[0] : NginxAnnotations.Prefix + pair[0]] = pair[
                1
            ];
        }

        var (path, service) = route.Split(' ') is [var first, var second] ? (first, second) : (route, "a");
        var warnings = await rig.ApplyAsync(
            "Ingress",
            space,
            name,
            Spec(Host, path, service, HasTls),
            $"annotations: {json.ToJsonString()}"
        );

        // Ingresses arrive in order: once a later one is served, so is this one.
        // Its rewrite tells it from a default backend, which answers for every host.
        var marker = $"marker{++_changes}.{space}.test";
        var rewrite = $"annotations: {{{NginxAnnotations.Prefix}rewrite-target: /}}";
        await rig.ApplyAsync("Ingress", space, "marker", Spec(marker, "/marker", "a", false), rewrite);
        Plain ??= await rig.VisitorAsync("kube-system", "trireme-ingress");
        Secure ??= await rig.VisitorAsync("kube-system", "trireme-ingress", "https-443");
        await Rig.BecomesAsync("a /", () => Plain.AskAsync(marker + "/marker"));
        return warnings;
    }

    public Task SecretAsync(string name, params (string Key, string Text)[] data)
    {
        var entries = data.Select(d => $"{d.Key}: '{Convert.ToBase64String(Encoding.UTF8.GetBytes(d.Text))}'");
        return rig.ApplyAsync("Secret", space, name, $"data: {{{string.Join(", ", entries)}}}");
    }

    public Task<string> AskAsync(string path, params string[] headers) => Plain.AskAsync(Host + path, headers);

    /// <summary>The status and one header of a response.</summary>
    public async Task<string> HeaderAsync(string path, string name, params string[] headers)
    {
        using var response = await Plain.SendAsync(Host + path, null, false, headers);
        return $"{(int)response.StatusCode} {response.Header(name)}".TrimEnd();
    }

    public Task ReportsAsync(string text) =>
        Eventually.HoldsAsync(
            () => rig.Api.PeekAll<Event>(space).Any(e => e.Message!.Contains(text, StringComparison.Ordinal)),
            $"an event says {text}"
        );

    private string Spec(string host, string path, string service, bool tls) =>
        $$"""
            spec:
              ingressClassName: trireme
              tls: [{{(tls ? "{secretName: tls}" : "")}}]
              rules:
              - host: {{host}}
                http:
                  paths:
                  - path: '{{path}}'
                    pathType: {{PathType}}
                    backend: {service: {name: {{service}}, port: {number: 80} } }
            """;
}
