using Microsoft.Extensions.Logging;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Settings;
using Trireme.Component.Certificates;
using Trireme.Component.Metrics;

namespace Trireme.ApiServer.Authz;

/// <summary>The server's authorizer: Node and RBAC, or the chain of an <see cref="AuthorizationConfiguration"/> while there is one.</summary>
/// <remarks>
/// What Node and RBAC allow the cluster's own parts is allowed whatever the file says. Else a webhook that is dead, or refuses too much, would stop kubelets,
/// controllers and the scheduler, which are needed to bring it back, and would take every server out of its balancers.
/// </remarks>
internal sealed class ConfiguredAuthorizer : IAuthorizer
{
    private readonly UnionAuthorizer _builtIn;
    private readonly SettingsFile<UnionAuthorizer> _file;

    /// <exception cref="Primitives.ConfigurationException">The file is wrong.</exception>
    public ConfiguredAuthorizer(string? path, IAuthorizer node, IAuthorizer rbac, MetricsRegistry metrics, TimeProvider time, ILogger log)
    {
        var (counts, directory) = (new WebhookAuthorizerMetrics(metrics), Path.GetDirectoryName(Path.GetFullPath(path ?? ".")) ?? "/");
        _builtIn = new([node, rbac]);
        _file = new(
            path,
            AuthorizationConfiguration.Schema,
            file => AuthorizationConfiguration.Read(file, node, rbac, (name, settings) => new WebhookAuthorizer(name, settings, directory, counts, time, log)),
            time,
            log);
    }

    public Authorization Authorize(AuthorizationAttributes attributes) => ChainFor(attributes).Authorize(attributes);

    public ValueTask<Authorization> AuthorizeAsync(AuthorizationAttributes attributes, CancellationToken cancellationToken) =>
        ChainFor(attributes).AuthorizeAsync(attributes, cancellationToken);

    public UserRules RulesFor(UserInfo user, string @namespace) => (_file.Current is { } configured && !IsOwn(user) ? configured : _builtIn).RulesFor(user, @namespace);

    private UnionAuthorizer ChainFor(AuthorizationAttributes attributes) =>
        _file.Current is not { } configured
        || ((IsOwn(attributes.User) || attributes is { IsResourceRequest: false, Verb: "get", Path: "/readyz" or "/livez" }) && _builtIn.Authorize(attributes).IsAllowed)
            ? _builtIn
            : configured;

    private static bool IsOwn(UserInfo user) =>
        user.Name is ClusterIdentities.ControllerManager or ClusterIdentities.Scheduler or ClusterIdentities.Proxy or ClusterIdentities.KubeletClient or ClusterIdentities.Dns
            or ClusterIdentities.Ingress
        || user.IsIn(ClusterIdentities.Supervisors) || user.IsIn(ClusterIdentities.Administrators) || user.NodeName is not null;
}
