using Trireme.Api.Models.Core.V1;
using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

/// <summary>What a namespace that takes all it can leaves to another.</summary>
public sealed class NamespaceShareTests : IAsyncLifetime
{
    private readonly Rig _rig = new();

    public async ValueTask InitializeAsync() =>
        await _rig.ApplyAsync("IngressClass", null, "trireme", "spec: {controller: trireme.dev/ingress-controller}");

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task Each_namespace_can_name_its_own_number_of_secrets()
    {
        var busy = await _rig.NewNamespaceAsync();
        await NameSecretsAsync(busy, "many", 1001);
        _rig.Start();
        var quiet = await Site.CreateAsync(_rig, tls: true);

        await quiet.ApplyAsync("i", "/");

        await Rig.BecomesAsync("site", () => quiet.Secure.HandshakeAsync(quiet.Host));
    }

    [Fact]
    public async Task Many_warnings_of_one_namespace_do_not_hold_up_those_of_another()
    {
        var (busy, quiet) = (await _rig.NewNamespaceAsync(), await _rig.NewNamespaceAsync());
        for (var i = 0; i < 12; i++)
        {
            await NameSecretsAsync(busy, $"i{i}", 5);
        }

        await NameSecretsAsync(quiet, "i", 1);

        _rig.Start();

        await Eventually.HoldsAsync(() => _rig.Api.PeekAll<Event>(quiet).Count > 0, "the quiet one is warned");
        var first = _rig.Api.PeekAll<Event>(quiet).Min(SerialOf);
        Assert.InRange(_rig.Api.PeekAll<Event>(busy).Count(e => SerialOf(e) < first), 0, 20);

        static long SerialOf(Event warning) => Convert.ToInt64(warning.Metadata.Name!.Split('.')[^1], 16);
    }

    [Fact]
    public async Task Guesses_at_the_passwords_of_one_namespace_do_not_hold_up_a_login_to_another()
    {
        const string SlowHash = "$2y$11$abcdefghijklmnopqrstuuIhR2z08NP/cV1oqJPq7R/zbnJerSYm.";
        _rig.Start();
        var (busy, quiet) = (await Site.CreateAsync(_rig), await Site.CreateAsync(_rig));
        var files = Enumerable.Range(0, Math.Max(1, Environment.ProcessorCount / 2)).Select(i => $"f{i}").ToList();
        foreach (var name in files)
        {
            await ProtectAsync(busy, name, SlowHash);
        }

        await ProtectAsync(quiet, "users", "{PLAIN}pw");
        var guesses = files
            .SelectMany(name => Enumerable.Repeat(name, 24))
            .Select(name => busy.AskAsync($"/{name}", Site.Login("ann:guess")))
            .ToList();
        await Eventually.HoldsAsync(() => guesses.Count(guess => guess.IsCompleted) > files.Count, "all have arrived");

        Assert.Equal("a /users", await quiet.AskAsync("/users", Site.Login("ann:pw")));

        Assert.InRange(guesses.Count(guess => guess.IsCompleted), 0, files.Count * 20);
        Assert.All(await Task.WhenAll(guesses), status => Assert.Equal("401", status));
    }

    private static async Task ProtectAsync(Site site, string name, string hash)
    {
        await site.SecretAsync(name, ("auth", $"ann:{hash}"));
        await site.ApplyAsync(name, $"/{name}", "auth-type=basic", $"auth-secret={name}");
        await Rig.BecomesAsync("401", () => site.AskAsync($"/{name}"));
    }

    private Task<string> NameSecretsAsync(string space, string name, int count)
    {
        var entries = string.Join(", ", Enumerable.Range(0, count).Select(i => $"{{secretName: s{i}}}"));
        var spec = $"spec: {{ingressClassName: trireme, rules: [{{host: {space}.test}}], tls: [{entries}]}}";
        return _rig.ApplyAsync("Ingress", space, name, spec);
    }
}
