using System.Text;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

/// <summary>A replica that starts while no API server answers.</summary>
public sealed class RestartTests : IAsyncLifetime
{
    private const string Ingress = "spec: {ingressClassName: trireme, tls: [{secretName: tls}], defaultBackend: {service: {name: a, port: {number: 80} } } }";

    private readonly Rig _rig = new();
    private readonly TempDirectory _folder = new();

    private string[] Saved => Directory.Exists(_folder["objects"]) ? Directory.GetFiles(_folder["objects"]) : [];

    public async ValueTask InitializeAsync()
    {
        await _rig.ApplyAsync("IngressClass", null, "trireme", "spec: {controller: trireme.dev/ingress-controller}");
        await _rig.CertificateAsync("default", "tls", "first");
        await _rig.ServiceAsync("default", "a");
        await _rig.ApplyAsync("Ingress", "default", "i", Ingress);
    }

    public async ValueTask DisposeAsync()
    {
        await _rig.DisposeAsync();
        _folder.Dispose();
    }

    [Fact]
    public async Task It_serves_what_it_last_knew_and_then_what_has_changed_meanwhile()
    {
        // Ports that no other test's replica takes meanwhile.
        await File.WriteAllTextAsync(_folder["ports"], $"kube-system/trireme-ingress/https-443 {OwnPort.Next()}\ndefault/trireme-gateway-g/http-80 {OwnPort.Next()}\n", Rig.Token);
        await _rig.InstallGatewayApiAsync();
        await _rig.ApplyAsync("Gateway", "default", "g", "spec: {gatewayClassName: trireme, listeners: [{name: http, port: 80, protocol: HTTP}]}");
        await _rig.ApplyAsync("HTTPRoute", "default", "r", "spec: {parentRefs: [{name: g}], rules: [{backendRefs: [{name: a, port: 80}]}]}");
        var replica = Start();
        var (secure, gateway) = (await _rig.VisitorAsync("kube-system", "trireme-ingress", "https-443"), await _rig.VisitorAsync("default", "trireme-gateway-g"));

        // Endpoints change without a new plan.
        await _rig.EndpointAsync("default", "a", "a", _rig.Own(await Echo.StartAsync("moved")).Port);
        await Rig.BecomesAsync("moved", () => gateway.WhoAsync("/"));
        await replica.DisposeAsync();
        var key = Convert.ToBase64String(_rig.Api.Peek<Secret>("default", "tls")!.Data!["tls.key"], 0, 24);
        Assert.Contains(Saved, file => file.Contains("secrets-", StringComparison.Ordinal));
        Assert.All(Saved, file => Assert.DoesNotContain(key, File.ReadAllText(file, Encoding.Latin1), StringComparison.Ordinal));

        await _rig.CertificateAsync("default", "tls", "second");
        await _rig.EndpointAsync("default", "a", "a", _rig.Own(await Echo.StartAsync("newest")).Port);
        await _rig.DeleteAsync("HTTPRoute", "default", "r");
        _rig.Api.Unreachable = true;
        replica = Start();
        await Rig.BecomesAsync("200", () => replica.AskAsync("/readyz"));
        Assert.Equal(("first", "moved", "moved"), (await secure.HandshakeAsync("example.com"), await secure.WhoAsync("/"), await gateway.WhoAsync("/")));

        _rig.Api.Unreachable = false;
        await Rig.BecomesAsync("second newest 404", async () => $"{await secure.HandshakeAsync("example.com")} {await secure.WhoAsync("/")} {await gateway.WhoAsync("/")}");
        await Eventually.HoldsAsync(() => _rig.Api.Peek<EndpointSlice>("kube-system", "trireme-ingress.one")!.Endpoints![0].Conditions!.Ready == true, "it writes again");
    }

    [Fact]
    public async Task Access_restrictions_hold_without_the_API()
    {
        var port = OwnPort.Next();
        await File.WriteAllTextAsync(_folder["ports"], $"kube-system/trireme-ingress/http-80 {port}\n", Rig.Token);

        // The Ingress "i" stays, because a replica with nothing to serve forgets its ports.
        var replica = Start();
        var site = await Site.CreateAsync(_rig);
        var login = await _rig.ServiceAsync(site.Namespace, "login");
        await site.SecretAsync("users", ("auth", "ann:{PLAIN}pw"));
        await site.ApplyAsync("i", "/", "auth-type=basic", "auth-secret=users", $"auth-url=http://login.{site.Namespace}.svc");
        await site.ApplyAsync("office", "/office", "allowlist-source-range=192.0.2.0/24");
        Assert.Equal(port, site.Plain.Port);
        await replica.DisposeAsync();

        _rig.Api.Unreachable = true;
        replica = Start();
        await Rig.BecomesAsync("200", () => replica.AskAsync("/readyz"));
        Assert.Equal(("401", "403", "a /"), (await site.AskAsync("/"), await site.AskAsync("/office"), await site.AskAsync("/", Site.Login("ann:pw"))));
        Assert.Single(login.Seen);
        _rig.Api.Unreachable = false;
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Nothing_stays_on_the_disk_without_a_key_or_without_anything_to_serve(bool isKeyTaken)
    {
        var replica = Start();
        await Eventually.HoldsAsync(() => Saved.Length > 0, "it saves while it runs");
        if (isKeyTaken)
        {
            await replica.DisposeAsync();
            _rig.Start(change: o => o with { StateFolder = _folder.Path });
        }
        else
        {
            await _rig.DeleteAsync("Ingress", "default", "i");
        }

        await Eventually.HoldsAsync(() => Saved.Length == 0, "all is removed");
    }

    private Replica Start() => _rig.Start(change: o => o with { StateFolder = _folder.Path, SecretsKeyFile = _folder["key"], ApiPatience = TimeSpan.Zero });
}
