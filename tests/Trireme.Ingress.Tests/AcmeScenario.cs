using System.Security.Cryptography.X509Certificates;
using System.Text;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Routes;
using Trireme.Client;
using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

/// <summary>Automatic HTTPS with the real lego and pebble. Replica one orders, and two gets the challenges.</summary>
public abstract class AcmeScenario : IAsyncDisposable
{
    private protected const string Own = "kube-system";
    private protected const string Front = "trireme-ingress";

    private protected Rig Rig { get; } = new();

    private protected Pebble Pebble { get; } = new();

    private protected Replica Leader { get; private set; } = null!;

    private protected string Space { get; private set; } = "";

    public async ValueTask DisposeAsync()
    {
        await Rig.DisposeAsync();
        await Pebble.DisposeAsync();
    }

    private protected async Task<Visitor> StartAsync(string? dns = null)
    {
        await PrepareAsync();
        return await ServeAsync(Pebble.Account with { DnsProvider = dns });
    }

    private protected async Task PrepareAsync()
    {
        Space = await Rig.NewNamespaceAsync();
        await Rig.ServiceAsync(Space, "a");
        await Rig.ApplyAsync(
            "IngressClass",
            null,
            "trireme",
            "spec: {controller: trireme.dev/ingress-controller}",
            "annotations: {trireme.dev/ssl-redirect: 'true'}"
        );
        await Rig.ApplyAsync(
            "Ingress",
            Space,
            "plain",
            "spec: {ingressClassName: trireme, rules: [{host: plain.test}]}"
        );
    }

    private protected async Task<Visitor> ServeAsync(AcmeOptions account)
    {
        Leader = Rig.Start("one", options => options with { Acme = account });
        await Eventually.HoldsAsync(() => Rig.Api.Peek<Service>(Own, Front) is not null, "replica one leads");
        await Rig.VisitorAsync(Own, Front);
        Rig.Start("two", options => options with { Acme = account });
        await Pebble.StartAsync((await Rig.VisitorAsync(Own, Front, node: "two")).Port);
        await Rig.GiveAddressAsync(Own, Front, "192.0.2.50");
        return await Rig.VisitorAsync(Own, Front, "https-443", "two");
    }

    private protected Task<string> ApplyAsync(
        string name,
        string host,
        string annotations = "",
        string? secret = null,
        string? space = null
    ) =>
        Rig.ApplyAsync(
            "Ingress",
            space ?? Space,
            name,
            $$"""
            spec:
              ingressClassName: trireme
              tls: [{secretName: {{secret ?? name}} }]
              rules:
              - host: '{{host}}'
                http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: a, port: {number: 80} } } }]}
            """,
            $"annotations: {{{annotations}}}"
        );

    /// <summary>An Ingress and its Secret have this name.</summary>
    private protected Task<string> ApplyHostsAsync(string name, params string[] hosts)
    {
        var rules = string.Join(", ", hosts.Select(host => $"{{host: '{host}'}}"));
        var spec = $"spec: {{ingressClassName: trireme, tls: [{{secretName: {name}}}], rules: [{rules}]}}";
        return Rig.ApplyAsync("Ingress", Space, name, spec);
    }

    private protected static Task ServesAsync(Visitor visitor, string host) =>
        Rig.BecomesAsync("issued", async () =>
            await visitor.HandshakeAsync(host) is "refused" or "seeded" ? "not yet" : "issued"
        );

    private protected Task HasNamesAsync(string secret, string names, string? space = null) =>
        Rig.BecomesAsync(names, () => Task.FromResult(NamesIn(secret, space)));

    private protected string NamesIn(string secret, string? space = null)
    {
        if (Rig.Api.Peek<Secret>(space ?? Space, secret) is not { } found)
        {
            return "";
        }

        using var certificate = X509Certificate2.CreateFromPem(Encoding.ASCII.GetString(found.Data!["tls.crt"]));
        return string.Join(
            ' ',
            certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>().Single().EnumerateDnsNames().Order()
        );
    }

    private protected Task ReportsAsync(string name, string reason, string text) =>
        Eventually.HoldsAsync(
            () =>
                Rig
                    .Api.PeekAll<Event>()
                    .Any(e =>
                        (e.InvolvedObject?.Name, e.Reason) == (name, reason)
                        && e.Message!.Contains(text, StringComparison.Ordinal)
                    ),
            $"{name} reports {text}"
        );

    private protected void SeedCertificate(
        string name,
        string hosts,
        bool isOurs,
        string annotation = "note",
        int age = 85
    )
    {
        var secret = AcmeFixtures.Certificate(
            new NamespacedName(Space, name),
            hosts.Split(' '),
            DateTimeOffset.UtcNow.AddDays(-age),
            Pebble.Account.Server
        );
        secret.Metadata.Annotations![annotation] = "x";
        if (!isOurs)
        {
            secret.Metadata.Annotations.Remove(AcmeSecrets.DigestAnnotation);
        }

        Rig.Api.Seed(secret);
    }
}
