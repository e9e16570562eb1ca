using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Documents;
using Trireme.ApiServer.Audit;
using Trireme.ApiServer.Authn;
using Trireme.ApiServer.Authz;
using Trireme.ApiServer.Callouts;
using Trireme.ApiServer.Settings;
using Trireme.ApiServer.Tracing;
using Trireme.Component.Metrics;

namespace Trireme.ApiServer;

/// <summary>Parses the configuration files of an API server without starting one.</summary>
public static class ApiServerFiles
{
    /// <exception cref="Primitives.ConfigurationException">A file is invalid.</exception>
    /// <exception cref="IOException">A file that it names cannot be read.</exception>
    public static void Validate(ApiServerOptions options, TimeProvider time)
    {
        var log = NullLogger.Instance;
        var none = new UnionAuthorizer([]);
        var metrics = new WebhookAuthorizerMetrics(new MetricsRegistry());
        Parse(
            options.AuthenticationConfigFile,
            AuthenticationConfiguration.Schema,
            file => new AuthenticationConfiguration(file, options.ServiceAccountIssuers, time)
        );
        Parse(options.AuthorizationConfigFile, AuthorizationConfiguration.Schema, file =>
            AuthorizationConfiguration.Read(file, none, none, Webhook)
        );
        Parse(options.AuditPolicyFile, AuditRules.Schema, file => new AuditRules(file));
        Parse(options.TracingConfigFile, TracingConfiguration.Schema, file => new TracingConfiguration(file));
        WebhookEndpoint.Follow(options.TokenWebhook?.ConfigFile, mayBePlain: false, time, log);
        WebhookEndpoint.Follow(options.AuditWebhook?.ConfigFile, mayBePlain: true, time, log);

        void Parse(string? path, string schema, Func<ApiObject, object> read) =>
            _ = new SettingsFile<object>(path, schema, read, time, log);

        // A running server reads this kubeconfig only at the first request.
        WebhookAuthorizer Webhook(string name, ApiObject settings)
        {
            var directory = Path.GetDirectoryName(Path.GetFullPath(options.AuthorizationConfigFile!))!;
            var kubeconfig = Path.Combine(directory, settings.Find("connectionInfo", "kubeConfigFile")!.AsString()!);
            return WebhookEndpoint.Follow(kubeconfig, mayBePlain: false, time, log).Current is null
                ? throw new FormatException($"webhook.connectionInfo.kubeConfigFile: {kubeconfig} does not exist")
                : new(name, settings, directory, metrics, time, log);
        }
    }
}
