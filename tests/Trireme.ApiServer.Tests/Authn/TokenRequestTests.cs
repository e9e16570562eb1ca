using System.Security.Cryptography;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.ApiServer.Authn;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Tests.Requests;
using UserInfo = Trireme.ApiServer.Requests.UserInfo;

namespace Trireme.ApiServer.Tests.Authn;

public sealed class TokenRequestTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("trireme-tokens").FullName;
    private readonly TokenRequests _requests;

    public TokenRequestTests()
    {
        var reader = new FakeResourceReader();
        reader.Set(new ServiceAccount { Metadata = new ObjectMeta { Namespace = "ns", Name = "robot", Uid = "u1" } });
        reader.Set(Pod("mine", "a"));
        reader.Set(Pod("theirs", "b"));
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var path = Path.Combine(_directory, "sa.key");
        File.WriteAllText(path, key.ExportPkcs8PrivateKeyPem());
        _requests = new TokenRequests(
            new TokenIssuer(new ServiceAccountKeys([], path, TimeProvider.System, NullLogger.Instance), "https://issuer", TimeProvider.System), ["https://issuer"], TimeSpan.FromHours(1), reader, TimeProvider.System);
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("{}", "node requested token not bound to a pod")]
    [InlineData("""{"boundObjectRef":{"kind":"Pod","name":"mine"}}""", "node requested token not bound to a pod")]
    [InlineData("""{"boundObjectRef":{"kind":"Secret","name":"mine","uid":"mine"}}""", "node requested token not bound to a pod")]
    [InlineData("""{"boundObjectRef":{"kind":"Pod","name":"theirs","uid":"theirs"}}""", "node requested token bound to a pod scheduled on a different node")]
    public async Task A_node_gets_no_token_that_outlives_or_leaves_its_pods(string spec, string reason)
    {
        var refused = await Assert.ThrowsAsync<ApiStatusException>(() => RequestAsync(new UserInfo("system:node:a", UserInfo.NodesGroup), spec));
        Assert.Equal(403, refused.Status.Code);
        Assert.Contains(reason, refused.Status.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("""["vault"]""", 201)]
    [InlineData("""["bank"]""", 403)]
    [InlineData("""["vault","bank"]""", 403)]
    [InlineData("""["granted"]""", 201)]
    public async Task A_node_gets_tokens_for_those_alone_whom_its_pod_talks_to(string audiences, int code)
    {
        var request = RequestAsync(new UserInfo("system:node:a", UserInfo.NodesGroup), $$"""{"audiences":{{audiences}},"boundObjectRef":{"kind":"Pod","name":"mine","uid":"mine"} }""");
        Assert.Equal(code, code == 201 ? await request : (await Assert.ThrowsAsync<ApiStatusException>(() => request)).Status.Code);
    }

    [Fact]
    public async Task A_node_gets_tokens_for_its_pods_and_others_get_what_they_may_ask_for()
    {
        Assert.Equal(201, await RequestAsync(new UserInfo("system:node:a", UserInfo.NodesGroup), """{"boundObjectRef":{"kind":"Pod","name":"mine","uid":"mine"}}"""));
        Assert.Equal(201, await RequestAsync(new UserInfo("admin", UserInfo.SystemMasters), "{}"));
    }

    private static Pod Pod(string name, string node) => new()
    {
        Metadata = new ObjectMeta { Namespace = "ns", Name = name, Uid = name },
        Spec = new PodSpec
        {
            NodeName = node,
            ServiceAccountName = "robot",
            Containers = [],
            Volumes =
            [
                new Volume
                {
                    Name = "tokens",
                    Projected = new ProjectedVolumeSource
                    {
                        Sources =
                        [
                            new VolumeProjection { ServiceAccountToken = new ServiceAccountTokenProjection { Path = "token" } },
                            new VolumeProjection { ServiceAccountToken = new ServiceAccountTokenProjection { Path = "vault", Audience = "vault" } },
                        ],
                    },
                },
            ],
        },
    };

    private async Task<int> RequestAsync(UserInfo user, string spec)
    {
        var http = new DefaultHttpContext { Response = { Body = new MemoryStream() } };
        http.Request.Method = "POST";
        http.Request.Path = "/api/v1/namespaces/ns/serviceaccounts/robot/token";
        http.Request.Body = new MemoryStream(Encoding.UTF8.GetBytes($$"""{"kind":"TokenRequest","apiVersion":"authentication.k8s.io/v1","spec":{{spec}}}"""));
        var info = RequestInfoFactory.Create(http);
        http.Features.Set(new RequestContext { Info = info, User = user, Authorizer = new Grants(), Draining = default, AuditId = "" });
        await _requests.HandleAsync(http, info, user);
        return http.Response.StatusCode;
    }

    private sealed class Grants : IAuthorizer
    {
        public Authorization Authorize(AuthorizationAttributes attributes) =>
            attributes is { Verb: "request-serviceaccounts-token-audience", Resource: "granted", Name: "robot" } ? new(AuthorizationDecision.Allow) : Authorization.NoOpinion();

        public UserRules RulesFor(UserInfo user, string @namespace) => new([], []);
    }
}
