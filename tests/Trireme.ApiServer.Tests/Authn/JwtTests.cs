using System.Net;
using System.Security.Cryptography;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;
using Trireme.Api.Documents;
using Trireme.ApiServer.Authn;
using Trireme.ApiServer.Settings;
using Trireme.ApiServer.Tests.Pipeline;
using Trireme.Primitives;
using Trireme.Storage.InMemory;
using Trireme.TestKit;

namespace Trireme.ApiServer.Tests.Authn;

public sealed class JwtTests : IAsyncDisposable
{
    private const string Mapped = "claimMappings: {username: {claim: email, prefix: 'sso:'}, groups: {expression: \"claims.?roles.orValue([]).map(r, 'sso:' + r)\"}}";
    private const string Rules = ", claimValidationRules: [{claim: hd, requiredValue: ex}], userValidationRules: [{expression: \"!('sso:banned' in user.groups)\", message: banned}]";
    private readonly TempDirectory _directory = new();
    private readonly FakeTimeProvider _time = new(DateTimeOffset.UtcNow);
    private readonly OutsideServer _provider;
    private ServiceAccountKeys _keys;

    public JwtTests()
    {
        _keys = NewKeys();
        _provider = new((path, _) => path == "/keys" ? Encoding.UTF8.GetString(_keys.ToJsonWebKeySet()) : $$"""{"issuer":"{{_provider!.Url}}","jwks_uri":"{{_provider.Url}}/keys"}""");
    }

    [Fact]
    public async Task A_token_of_the_provider_is_a_user_and_strangers_reach_what_is_named()
    {
        await using var store = new InMemoryStore();
        await using var harness = new HostHarness();
        var path = Write(Mapped, "anonymous: {enabled: true, conditions: [{path: /healthz}]}");
        using var client = harness.Client(await harness.StartAsync(store, options => options with { AuthenticationConfigFile = path }));
        var stop = TestContext.Current.CancellationToken;
        Assert.Equal(HttpStatusCode.OK, (await client.GetAsync("/readyz", stop)).StatusCode);
        Assert.Equal(HttpStatusCode.OK, (await client.GetAsync("/healthz", stop)).StatusCode);
        Assert.Equal(HttpStatusCode.Unauthorized, (await client.GetAsync("/version", stop)).StatusCode);

        client.DefaultRequestHeaders.Authorization = new("Bearer", Token("roles: [dev]"));
        var self = await HostHarness.JsonAsync(await client.PostAsync("/apis/authentication.k8s.io/v1/selfsubjectreviews", new StringContent("{}"), stop));
        Assert.Equal("""{"username":"sso:ann@ex","groups":["sso:dev","system:authenticated"]}""", self.GetProperty("status").GetProperty("userInfo").GetRawText());
    }

    [Theory]
    [InlineData("aud: other", "Audience")]
    [InlineData("exp: 1000", "Lifetime")]
    [InlineData("nbf: 4000000000", "Lifetime")]
    [InlineData("email_verified: false", "email not verified")]
    [InlineData("email: ''", "exactly one username")]
    [InlineData("hd: other", "required claim hd")]
    [InlineData("roles: [banned]", "banned")]
    [InlineData("roles: [7]", "no such overload")]
    public async Task A_token_that_breaks_a_rule_is_nobody(string claims, string why) =>
        Assert.Contains(why, (await AskAsync(Open(Mapped + Rules), Token(claims))).Failure, StringComparison.Ordinal);

    [Theory]
    [InlineData("https", 1)]
    [InlineData("http", 0)]
    public async Task Redirects_are_followed_only_to_https(string scheme, int count)
    {
        var discovery = new Uri($"{_provider.Url}/?redirect={new UriBuilder(_provider.Url) { Scheme = scheme }}");
        var keys = new IssuerKeys(_provider.Url, discovery, OutsideServer.Authority, _time);

        Assert.Equal(count, (await keys.GetAsync("", TestContext.Current.CancellationToken)).Count);
        Assert.Equal(count == 0, keys.Failure?.Contains("302", StringComparison.Ordinal) == true);
    }

    [Fact]
    public async Task Only_the_keys_of_the_provider_sign()
    {
        var (tokens, handler, claims) = (Open(Mapped), new JsonWebTokenHandler(), Base64UrlEncoder.Decode(Token().Split('.')[1]));
        var shared = new SigningCredentials(new SymmetricSecurityKey(_keys.ToJsonWebKeySet()) { KeyId = _keys.Signing!.Kid }, "HS256");
        foreach (var forged in new[] { handler.CreateToken(claims), handler.CreateToken(claims, shared), handler.CreateToken(claims, NewKeys().Signing), "a.b.c" })
        {
            Assert.Null((await AskAsync(tokens, forged)).User);
        }
    }

    [Fact]
    public async Task New_keys_are_fetched_and_the_last_ones_outlive_the_provider_and_a_wrong_file()
    {
        var (tokens, first) = (Open(Mapped), Token());
        Assert.NotNull((await AskAsync(tokens, first)).User);
        _keys = NewKeys();
        Assert.Null((await AskAsync(tokens, Token())).User);
        _time.Advance(TimeSpan.FromSeconds(11));
        Assert.NotNull((await AskAsync(tokens, Token())).User);

        await _provider.StopAsync();
        var path = Write("claimMappings: {}");
        _time.Advance(TimeSpan.FromMinutes(10));
        Assert.Contains("fetching keys", (await AskAsync(tokens, first)).Failure, StringComparison.Ordinal);
        Assert.NotNull((await AskAsync(tokens, Token())).User);

        File.Delete(path);
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Null((await AskAsync(tokens, Token())).User);
    }

    [Theory]
    [InlineData("claimMappings: {username: {claim: sub}}", "username.prefix: Required value")]
    [InlineData(Mapped + ", userValidationRule: []", "unknown field \"jwt[0].userValidationRule\"")]
    [InlineData("claimMappings: {username: {expression: 'claim.sub'}}", "undeclared reference to 'claim")]
    [InlineData("claimMappings: {username: {expression: 'claims.email'}}", "email_verified must be used")]
    public void A_wrong_file_says_why(string entry, string why) => Assert.Contains(why, Assert.Throws<ConfigurationException>(() => Open(entry)).Message, StringComparison.Ordinal);

    public ValueTask DisposeAsync()
    {
        _directory.Dispose();
        return _provider.DisposeAsync();
    }

    private static ValueTask<AuthenticationResult> AskAsync(JwtAuthenticator tokens, string token) => tokens.AuthenticateAsync(token, [], TestContext.Current.CancellationToken);

    private JwtAuthenticator Open(string entry) =>
        new(new SettingsFile<AuthenticationConfiguration>(Write(entry), AuthenticationConfiguration.Schema, file => new(file, [], _time), _time, NullLogger.Instance));

    private string Write(string entry, string more = "")
    {
        File.WriteAllText(_directory["a.yaml"], $"jwt: [{{issuer: {{url: '{_provider.Url}', audiences: [k8s], certificateAuthority: {(ApiNode)OutsideServer.Authority}}}, {entry}}}]\n{more}");
        return _directory["a.yaml"];
    }

    private string Token(string claims = "") => new JsonWebTokenHandler { SetDefaultTimesOnTokenCreation = false }
        .CreateToken(YamlDocuments.Parse($"{{iss: '{_provider.Url}', aud: k8s, exp: 4100000000, email: ann@ex, hd: ex, {claims}}}").Root.ToString(), _keys.Signing);

    private ServiceAccountKeys NewKeys()
    {
        using var key = RSA.Create(2048);

        // A file of its own: keys follow theirs, and earlier ones would become these.
        var file = _directory[Path.GetRandomFileName()];
        File.WriteAllText(file, key.ExportPkcs8PrivateKeyPem());
        return new ServiceAccountKeys([], file, TimeProvider.System, NullLogger.Instance);
    }
}
