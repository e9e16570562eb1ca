using System.Text;
using Trireme.Api.Documents;
using Trireme.Primitives;

namespace Trireme.Client.Configuration;

/// <summary>A kubeconfig file as kubectl writes it, YAML or JSON.</summary>
/// <remarks>
/// Beside what kubectl knows, a cluster may name several servers:
/// <c>extensions: [{name: trireme.dev/servers, extension: {servers: ["https://10.0.0.1:6443", …]}}]</c>; <c>server</c> stays the first choice.
/// </remarks>
public sealed class Kubeconfig
{
    /// <summary>Name of the cluster extension that lists more servers.</summary>
    public const string ServersExtension = "trireme.dev/servers";

    private const string ServiceAccountDirectory = "/var/run/secrets/kubernetes.io/serviceaccount";

    private readonly Dictionary<string, ApiObject> _clusters;
    private readonly Dictionary<string, ApiObject> _users;
    private readonly Dictionary<string, ApiObject> _contexts;
    private readonly string _source;
    private readonly string _directory;

    private Kubeconfig(string source, string text, string directory)
    {
        (_source, _directory) = (source, directory);
        var root = ConfigurationException.Reading(source, () => YamlDocuments.ParseSettings(text));
        CurrentContext = NullIfEmpty(root.GetString("current-context"));
        _clusters = Named(root, "clusters", "cluster");
        _users = Named(root, "users", "user");
        _contexts = Named(root, "contexts", "context");
    }

    /// <summary>Name of the context that is used when none is asked for.</summary>
    public string? CurrentContext { get; }

    /// <summary>Reads a file; relative paths in it are relative to its directory.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    /// <exception cref="ConfigurationException">It is no kubeconfig.</exception>
    public static Kubeconfig Load(string path) => new(path, File.ReadAllText(path), Path.GetDirectoryName(Path.GetFullPath(path)) ?? "/");

    /// <summary>Reads the text of a kubeconfig.</summary>
    /// <exception cref="ConfigurationException">It is no kubeconfig.</exception>
    public static Kubeconfig Parse(string text, string directory) => new("The kubeconfig", text, directory);

    /// <summary>What a pod is given to speak to the API of its own cluster; null outside of a pod.</summary>
    public static ApiClientOptions? InCluster()
    {
        var host = Environment.GetEnvironmentVariable("KUBERNETES_SERVICE_HOST");
        var port = Environment.GetEnvironmentVariable("KUBERNETES_SERVICE_PORT");
        var token = Path.Combine(ServiceAccountDirectory, "token");
        if (string.IsNullOrEmpty(host) || string.IsNullOrEmpty(port) || !File.Exists(token))
        {
            return null;
        }

        var namespaceFile = Path.Combine(ServiceAccountDirectory, "namespace");
        return new ApiClientOptions
        {
            Servers = [new Uri($"https://{(host.Contains(':', StringComparison.Ordinal) ? $"[{host}]" : host)}:{port}")],
            CertificateAuthority = PemSource.FromFile(Path.Combine(ServiceAccountDirectory, "ca.crt")),
            TokenFile = token,
            Namespace = File.Exists(namespaceFile) ? File.ReadAllText(namespaceFile).Trim() : "default",
        };
    }

    /// <summary>The servers and the identity of a context.</summary>
    /// <param name="context">Null takes <see cref="CurrentContext"/>, or the only context there is.</param>
    /// <exception cref="ConfigurationException">The context, its cluster or its user is not there, or names no server.</exception>
    public ApiClientOptions ToOptions(string? context = null)
    {
        var (chosen, user) = Choose(context);
        var cluster = Find(_clusters, chosen.GetString("cluster"), "cluster");
        return new ApiClientOptions
        {
            Servers = Servers(cluster),
            TlsServerName = NullIfEmpty(cluster.GetString("tls-server-name")),
            CertificateAuthority = Pem(cluster, "certificate-authority"),
            InsecureSkipTlsVerify = cluster.GetString("insecure-skip-tls-verify") == "true",
            ClientCertificate = Pem(user, "client-certificate"),
            ClientKey = Pem(user, "client-key"),
            Token = NullIfEmpty(user.GetString("token")),
            TokenFile = FilePath(user.GetString("tokenFile")),
            Namespace = NullIfEmpty(chosen.GetString("namespace")) ?? "default",
        };
    }

    /// <summary>As <see cref="ToOptions"/>, and runs the program that the user has under <c>exec</c>. For a person's own kubeconfig, never for one that came over the network.</summary>
    /// <exception cref="ConfigurationException">The program gives no credentials.</exception>
    public Task<ApiClientOptions> SignInAsync(string? context, CancellationToken cancellationToken) =>
        Choose(context).User.GetObject("exec") is { } exec ? CredentialPlugin.RunAsync(exec, _directory, ToOptions(context), cancellationToken) : Task.FromResult(ToOptions(context));

    /// <summary>Whether it has a context of that name.</summary>
    public bool Has(string context) => _contexts.ContainsKey(context);

    private (ApiObject Context, ApiObject User) Choose(string? context)
    {
        var chosen = Find(_contexts, context ?? CurrentContext ?? (_contexts.Count == 1 ? _contexts.Keys.Single() : throw Wrong("current-context is missing")), "context");
        return (chosen, NullIfEmpty(chosen.GetString("user")) is { } name ? Find(_users, name, "user") : new ApiObject());
    }

    private List<Uri> Servers(ApiObject cluster)
    {
        var more = (cluster.GetArray("extensions")?.Objects ?? []).Where(e => e.GetString("name") == ServersExtension)
            .SelectMany(e => (e["extension"] as ApiArray ?? e.GetObject("extension")?.GetArray("servers"))?.Strings ?? []);
        var servers = more.Prepend(cluster.GetString("server")).Where(s => !string.IsNullOrEmpty(s))
            .Select(s => Uri.TryCreate(s, UriKind.Absolute, out var uri) ? uri : throw Wrong($"server {s} is no URL"))
            .Distinct()
            .ToList();
        return servers.Count > 0 ? servers : throw Wrong("the cluster names no server");
    }

    private PemSource? Pem(ApiObject node, string field)
    {
        if (NullIfEmpty(node.GetString(field + "-data")) is { } data)
        {
            return PemSource.FromText(Encoding.UTF8.GetString(ConfigurationException.Reading($"{_source}: {field}-data", () => Convert.FromBase64String(data))));
        }

        return FilePath(node.GetString(field)) is { } path ? PemSource.FromFile(path) : null;
    }

    private string? FilePath(string? path) => string.IsNullOrEmpty(path) ? null : Path.Combine(_directory, path);

    private ApiObject Find(Dictionary<string, ApiObject> all, string? name, string what) =>
        all.GetValueOrDefault(name ?? "") ?? throw Wrong($"{what} \"{name}\" does not exist");

    private ConfigurationException Wrong(string what) => new($"{_source}: {what}");

    private static Dictionary<string, ApiObject> Named(ApiObject root, string list, string body)
    {
        var result = new Dictionary<string, ApiObject>(StringComparer.Ordinal);
        foreach (var item in root.GetArray(list)?.Objects ?? [])
        {
            if (item.GetString("name") is { } name && item.GetObject(body) is { } found)
            {
                result.TryAdd(name, found);
            }
        }

        return result;
    }

    private static string? NullIfEmpty(string? text) => string.IsNullOrEmpty(text) ? null : text;
}
