using Microsoft.AspNetCore.Http;
using Trireme.ApiServer.Authn;
using Trireme.ApiServer.Authz;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Tests.Authn;

public sealed class ImpersonationTests
{
    private const string OnPods = "impersonate-on:user-info:list /pods ns/";
    private const string Bob = "impersonate:user-info authentication.k8s.io/users /bob";
    private const string Account = "impersonate-on:serviceaccount:list /pods ns/|impersonate:serviceaccount authentication.k8s.io/serviceaccounts a/b";
    private const string OwnNode = "impersonate-on:associated-node:list /pods ns/|impersonate:associated-node authentication.k8s.io/nodes /*";
    private const string AnyNode = "impersonate-on:arbitrary-node:list /pods ns/|impersonate:arbitrary-node authentication.k8s.io/nodes /n2";
    private const string Groups = "|impersonate:user-info authentication.k8s.io/groups /";

    [Theory]
    [InlineData($"{OnPods}|{Bob}", "User=bob", "impersonate:user-info", "system:authenticated")]
    [InlineData($"{OnPods}|{Bob}{Groups}dev", "User=bob Group=dev", "impersonate:user-info", "dev system:authenticated")]
    [InlineData($"{OnPods}|{Bob}{Groups}*", "User=bob Group=a Group=b Group=c Group=d", "impersonate:user-info", "a b c d system:authenticated")]
    [InlineData(Account, "User=system:serviceaccount:a:b", "impersonate:serviceaccount", "system:serviceaccounts system:serviceaccounts:a system:authenticated")]
    [InlineData(OwnNode, "User=system:node:n1", "impersonate:associated-node", "system:nodes system:authenticated")]
    [InlineData(AnyNode, "User=system:node:n2", "impersonate:arbitrary-node", "system:nodes system:authenticated")]
    [InlineData("impersonate /users /bob|impersonate /groups /system:masters", "User=bob Group=system:masters", null, "system:masters system:authenticated")]
    [InlineData("impersonate /users /system:node:n2", "User=system:node:n2", null, "system:authenticated")]
    public async Task With_all_rights_of_one_mode_a_request_goes_on_as_the_other(string rights, string headers, string? constraint, string groups)
    {
        var context = await ListPodsAsync(rights, headers);
        Assert.Equal((headers.Split(' ')[0][5..], constraint, groups), (context.User.Name, context.ImpersonationConstraint, string.Join(' ', context.User.Groups)));
    }

    [Theory]
    [InlineData("", "User=bob", "cannot impersonate resource \"users\" in API group \"\"")]
    [InlineData(OnPods, "User=bob", "cannot impersonate:user-info resource \"users\" in API group \"authentication.k8s.io\"")]
    [InlineData($"impersonate-on:user-info:get /pods ns/|{Bob}", "User=bob", "cannot impersonate-on:user-info:list resource \"pods\"")]
    [InlineData($"impersonate-on:serviceaccount:list /pods ns/|{Bob}", "User=bob", "cannot impersonate-on:user-info:list")]
    [InlineData($"{OnPods}|{Bob}", "User=bob Uid=1", "resource \"uids\"")]
    [InlineData($"{OnPods}|{Bob}", "User=bob Extra-a.io%2fb=c", "resource \"userextras/a.io/b\"")]
    [InlineData($"{OnPods}|{Bob}", "User=bob Extra-scopes=c", "invalid key in extra")]
    [InlineData($"{OnPods}|{Bob}{Groups}dev", "User=bob Group=dev Group=ops", "resource \"groups\"")]
    [InlineData($"{OnPods}|{Bob}{Groups}*", "User=bob Group=a Group=b Group=c Group=system:masters", "the system:masters group is not allowed")]
    [InlineData($"{OnPods}|{Bob}{Groups}trireme:cluster-admins", "User=bob Group=trireme:cluster-admins", "the trireme:cluster-admins group is not allowed")]
    [InlineData($"{OnPods}|impersonate:user-info authentication.k8s.io/users /system:node:n1", "User=system:node:n1", "cannot impersonate resource")]
    [InlineData(Account, "User=system:serviceaccount:a:b Group=dev", "cannot impersonate resource \"serviceaccounts\"")]
    [InlineData(OwnNode, "User=system:node:n2", "cannot impersonate resource")]
    [InlineData(OwnNode, "User=system:node:n1 Group=system:masters", "cannot impersonate resource")]
    [InlineData(AnyNode, "User=system:node:n3", "cannot impersonate:arbitrary-node resource \"nodes\"")]
    public async Task With_less_it_is_told_what_is_missing(string rights, string headers, string why)
    {
        var refused = (await Assert.ThrowsAsync<ApiStatusException>(() => ListPodsAsync(rights, headers))).Status;
        Assert.Equal(403, refused.Code);
        Assert.Contains(why, refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task What_a_request_does_beyond_its_verb_is_constrained_too()
    {
        const string BobMay = "create /pods ns/";
        Assert.Contains("cannot impersonate-on:user-info:create", (await Assert.ThrowsAsync<ApiStatusException>(() => CreateAsync($"{OnPods}|{Bob}|{BobMay}"))).Status.Message, StringComparison.Ordinal);
        await CreateAsync($"{OnPods}|{Bob}|{BobMay}|impersonate-on:user-info:{BobMay}");
        await CreateAsync($"impersonate /users /bob|{BobMay}");

        static async Task CreateAsync(string rights)
        {
            var (http, context) = (new DefaultHttpContext(), await ListPodsAsync(rights, "User=bob"));
            http.Features.Set(context);
            await AdditionalRights.DemandAsync(http, context.Info with { Verb = "create" }, context.User);
        }
    }

    /// <summary>As the service account of a pod on the node n1.</summary>
    private static async Task<RequestContext> ListPodsAsync(string rights, string headers)
    {
        var (http, authorizer) = (new DefaultHttpContext { Request = { Method = "GET", Path = "/api/v1/namespaces/ns/pods" } }, new Grants(rights.Split('|')));
        foreach (var header in headers.Split(' ').Select(header => header.Split('=')))
        {
            http.Request.Headers.Append("Impersonate-" + header[0], header[1]);
        }

        var agent = new UserInfo("system:serviceaccount:ns:agent", "", [], new Dictionary<string, IReadOnlyList<string>> { [ServiceAccountTokenAuthenticator.NodeNameKey] = ["n1"] });
        var context = new RequestContext { Info = RequestInfoFactory.Create(http), User = agent, Authorizer = authorizer, Draining = default, AuditId = "" };
        await new ImpersonationStage(authorizer, (_, _) => new(() => { }), (_, _) => Task.CompletedTask).InvokeAsync(http, context);
        Assert.Empty(http.Request.Headers);
        return context;
    }

    private sealed class Grants(string[] rights) : IAuthorizer
    {
        public Authorization Authorize(AuthorizationAttributes attributes) =>
            new(rights.Contains($"{attributes.Verb} {attributes.Group}/{attributes.Resource} {attributes.Namespace}/{attributes.Name}") ? AuthorizationDecision.Allow : default);

        public UserRules RulesFor(UserInfo user, string @namespace) => new([], []);
    }
}
