using System.Security.Cryptography;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models;
using Trireme.Api.Models.Authentication.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.ApiServer.Authn;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Tests.Requests;
using Trireme.Component.Certificates;
using Trireme.TestKit;
using UserInfo = Trireme.ApiServer.Requests.UserInfo;

namespace Trireme.ApiServer.Tests.Authn;

/// <summary>How long a token works for a program that reads it once.</summary>
public sealed class TokenLifetimeTests : IDisposable
{
    private const string Issuer = "https://issuer";
    private const long Year = 365 * 86400;

    private readonly TempDirectory _directory = new();
    private readonly FakeTimeProvider _time = new(new(2027, 1, 1, 0, 0, 0, TimeSpan.Zero));
    private readonly FakeResourceReader _reader = new();
    private readonly ServiceAccountKeys _keys;
    private readonly ServiceAccountTokenAuthenticator _authenticator;
    private long _maxSeconds = Year;
    private bool _extends = true;

    public TokenLifetimeTests()
    {
        _reader.Set(
            new ServiceAccount
            {
                Metadata = new()
                {
                    Namespace = "ns",
                    Name = "default",
                    Uid = "a",
                },
            }
        );
        _reader.Set(
            new Pod
            {
                Metadata = new()
                {
                    Namespace = "ns",
                    Name = "holder",
                    Uid = "b",
                },
            }
        );
        _reader.Set(
            new Secret
            {
                Metadata = new()
                {
                    Namespace = "ns",
                    Name = "holder",
                    Uid = "c",
                },
            }
        );
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        File.WriteAllText(_directory["key"], key.ExportPkcs8PrivateKeyPem());
        _keys = new([_directory["key"]], _directory["key"], _time, NullLogger.Instance);
        _authenticator = new(_keys, [Issuer], [Issuer], _reader, _time) { StaleTokens = new(), ValidTokens = new() };
    }

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("Pod", 3607, Issuer, Year)]
    [InlineData("Pod", 3600, Issuer, 3600)]
    [InlineData("Pod", 3607, "vault", 3607)]
    [InlineData("Secret", 3607, Issuer, 3607)]
    public async Task Only_a_pods_default_token_is_extended(string kind, long seconds, string audience, long lifetime)
    {
        var answer = await RequestAsync(kind, seconds, audience);

        // The kubelet renews by this time.
        Assert.Equal(_time.Start.AddSeconds(seconds), answer.Status!.ExpirationTimestamp);
        await AssertLastsAsync(answer, lifetime);
    }

    [Theory]
    [InlineData(false, Year, 3607, 3607)]
    [InlineData(true, 86400, 3607, 86400)]
    [InlineData(true, 1800, 1800, 1800)]
    public async Task The_operators_limits_hold(bool extends, long max, long reported, long lifetime)
    {
        (_extends, _maxSeconds) = (extends, max);

        var answer = await RequestAsync("Pod", 3607);

        Assert.Equal(reported, answer.Spec!.ExpirationSeconds);
        await AssertLastsAsync(answer, lifetime);
    }

    [Theory]
    [InlineData(ClusterIdentities.ControllerManager, 1L << 32)]
    [InlineData("admin", Year)]
    public async Task Only_the_token_of_a_token_Secret_outlasts_the_maximum(string user, long lifetime) =>
        await AssertLastsAsync(await RequestAsync("Secret", 1L << 32, user: user), lifetime);

    [Fact]
    public async Task A_stale_token_is_counted_and_audited_and_ends_with_its_pod()
    {
        var token = (await RequestAsync("Pod", 3607)).Status!.Token!;
        Assert.Null((await UseAsync(token)).AuditAnnotations);

        _time.Advance(TimeSpan.FromSeconds(4607));
        Assert.Equal(
            "subject: system:serviceaccount:ns:default, seconds after warning threshold: 1000",
            (await UseAsync(token)).AuditAnnotations!["authentication.k8s.io/stale-token"]
        );
        Assert.Equal((1L, 1L), (_authenticator.ValidTokens!.Value, _authenticator.StaleTokens!.Value));

        _reader.Remove<Pod>("ns", "holder");
        Assert.Equal(401, (await Assert.ThrowsAsync<ApiStatusException>(() => UseAsync(token))).Status.Code);
    }

    private static RequestContext Prepare(HttpContext http, string user)
    {
        (http.Request.Method, http.Request.Path) = ("POST", "/api/v1/namespaces/ns/serviceaccounts/default/token");
        var context = new RequestContext
        {
            Info = RequestInfoFactory.Create(http),
            User = new UserInfo(user, "users"),
            Authorizer = null!,
            Draining = default,
            AuditId = "",
        };
        http.Features.Set(context);
        return context;
    }

    private async Task<RequestContext> UseAsync(string token)
    {
        var http = new DefaultHttpContext();
        http.Request.Headers.Authorization = $"Bearer {token}";
        var context = Prepare(http, "nobody");
        var stage = new AuthenticationStage(
            [new BearerTokenAuthenticator([_authenticator], _time)],
            _ => false,
            NullLogger<AuthenticationStage>.Instance,
            (_, _) => Task.CompletedTask
        );
        await stage.InvokeAsync(http, context);
        return context;
    }

    private async Task AssertLastsAsync(TokenRequest answer, long seconds)
    {
        foreach (var (age, isAccepted) in new[] { (seconds - 1, true), (seconds + 600, false) })
        {
            _time.SetUtcNow(_time.Start.AddSeconds(age));
            var result = await _authenticator.AuthenticateAsync(
                answer.Status!.Token!,
                answer.Spec!.Audiences!,
                TestContext.Current.CancellationToken
            );
            Assert.Equal(isAccepted, result.User is not null);
        }
    }

    private async Task<TokenRequest> RequestAsync(
        string kind,
        long seconds,
        string audience = Issuer,
        string user = "admin"
    )
    {
        var spec = new TokenRequestSpec
        {
            Audiences = [audience],
            ExpirationSeconds = seconds,
            BoundObjectRef = new() { Kind = kind, Name = "holder" },
        };
        using var answer = new MemoryStream();
        var http = new DefaultHttpContext { Response = { Body = answer } };
        http.Request.Body = new MemoryStream(ModelJson.ToUtf8(new TokenRequest { Spec = spec }));
        var context = Prepare(http, user);
        var requests = new TokenRequests(
            new(_keys, Issuer, _time),
            [Issuer],
            TimeSpan.FromSeconds(_maxSeconds),
            _reader,
            _time
        )
        {
            ExtendsPodTokens = _extends,
        };
        await requests.HandleAsync(http, context.Info, context.User);
        await http.Response.CompleteAsync();
        return ModelJson.Read<TokenRequest>(answer.ToArray());
    }
}
