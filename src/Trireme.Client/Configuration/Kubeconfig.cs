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

    private readonly Dictionary<(string Kind, string Name), KubeconfigEntry> _entries = [];
    private readonly string _source;

    private Kubeconfig(params (string Source, string Text, string Directory)[] files)
    {
        _source = string.Join(':', files.Select(file => file.Source));
        foreach (var (source, text, directory) in files)
        {
            var document = InputDocuments.ParseSettings(text, source);
            var root = new KubeconfigEntry((ApiObject)document.Root, document, source, directory);
            CurrentContext ??= root.Text("current-context");
            AddEntries(root, "cluster");
            AddEntries(root, "user");
            AddEntries(root, "context");
        }
    }

    /// <summary>Name of the context that is used when none is asked for.</summary>
    public string? CurrentContext { get; }

    /// <summary>Reads a file; relative paths in it are relative to its directory.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    /// <exception cref="ConfigurationException">It is no kubeconfig.</exception>
    public static Kubeconfig Load(string path) => new(ReadFile(path));

    /// <summary>Merges the files of <c>KUBECONFIG</c>: the first to define a name or the current context wins, and missing files are skipped.</summary>
    /// <exception cref="ConfigurationException">None exists, or one is malformed.</exception>
    public static Kubeconfig LoadMerged(IReadOnlyList<string> paths) => paths.Where(File.Exists).Distinct().Select(ReadFile).ToArray() is { Length: > 0 } files
        ? new(files)
        : throw new ConfigurationException($"{string.Join(':', paths)} does not exist: check KUBECONFIG, or pass --kubeconfig");

    /// <summary>Reads the text of a kubeconfig.</summary>
    /// <exception cref="ConfigurationException">It is no kubeconfig.</exception>
    public static Kubeconfig Parse(string text, string directory) => new(("kubeconfig", text, directory));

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

    /// <summary>The servers and the identity of a context. Proxy variables in the environment are ignored.</summary>
    /// <param name="context">Null takes <see cref="CurrentContext"/>, or the only context there is.</param>
    /// <exception cref="ConfigurationException">The context, its cluster or its user is not there, or names no server.</exception>
    public ApiClientOptions ToOptions(string? context = null)
    {
        var (chosen, cluster, user) = Choose(context);
        if (user.Fields["auth-provider"] is not null)
        {
            throw user.Error("auth-provider", "is not supported: use an exec credential plugin (kubelogin for OIDC), a token or a client certificate");
        }

        return new ApiClientOptions
        {
            Servers = Servers(cluster),
            TlsServerName = cluster.HeaderText("tls-server-name"),
            CertificateAuthority = cluster.Pem("certificate-authority"),
            InsecureSkipTlsVerify = cluster.Flag("insecure-skip-tls-verify"),
            Proxy = cluster.Text("proxy-url") is { } proxy ? ProxyServer.FromUrl(proxy, cluster.Source) : null,
            ClientCertificate = user.Pem("client-certificate"),
            ClientKey = user.Pem("client-key"),
            Token = user.HeaderText("token"),
            TokenFile = user.FilePath("tokenFile"),
            BasicCredentials = user.Text("username") is { } name ? Convert.ToBase64String(Encoding.UTF8.GetBytes($"{name}:{user.Text("password")}")) : null,
            Impersonation = user.Impersonation(),
            Namespace = chosen.Text("namespace") ?? "default",
        };
    }

    /// <summary>As <see cref="ToOptions"/>, with the user's <c>exec</c> plugin and <c>HTTPS_PROXY</c>. For a person's own kubeconfig, never for one that came over the network.</summary>
    /// <exception cref="ConfigurationException">The plugin returns no credentials.</exception>
    public Task<ApiClientOptions> SignInAsync(string? context, CancellationToken cancellationToken) => SignInAsync(context, Environment.GetEnvironmentVariable, cancellationToken);

    /// <summary>The same, with the proxy variables from <paramref name="environment"/>.</summary>
    public async Task<ApiClientOptions> SignInAsync(string? context, Func<string, string?> environment, CancellationToken cancellationToken)
    {
        var (_, cluster, user) = Choose(context);
        var options = ToOptions(context);
        options = options with { Proxy = options.Proxy ?? ProxyServer.FromEnvironment(options.Servers[0], environment) };

        // As in kubectl, static credentials take precedence over the plugin.
        return options is { Token: null, TokenFile: null, BasicCredentials: null, ClientCertificate: null } && user.Fields.GetObject("exec") is { } exec
            ? await CredentialPlugin.RunAsync(user with { Fields = exec }, cluster, options, cancellationToken)
            : options;
    }

    /// <summary>The files that define a context's cluster, the context and its user, in that order and without repeats.</summary>
    /// <exception cref="ConfigurationException">One of the three does not exist.</exception>
    public IReadOnlyList<string> FilesOf(string? context)
    {
        var (chosen, cluster, user) = Choose(context);
        return [.. new[] { cluster.Source, chosen.Source, user.Source }.Distinct()];
    }

    private static (string Source, string Text, string Directory) ReadFile(string path)
    {
        using var stream = File.OpenRead(path);
        return (path, InputFile.Read(stream, path), Path.GetDirectoryName(Path.GetFullPath(path)) ?? "/");
    }

    private (KubeconfigEntry Context, KubeconfigEntry Cluster, KubeconfigEntry User) Choose(string? context)
    {
        context ??= CurrentContext ?? NamesOf("context") switch
        {
            [var only] => only,
            [] => throw Wrong("no context is defined: check that this is the right kubeconfig"),
            _ => throw Wrong("current-context is not set: pass --context, or run 'kubectl config use-context'"),
        };
        var chosen = Find("context", context);
        return (chosen, Find("cluster", chosen.Text("cluster") ?? ""), chosen.Text("user") is { } user ? Find("user", user) : chosen with { Fields = [] });
    }

    private static List<Uri> Servers(KubeconfigEntry cluster)
    {
        var more = (cluster.Fields.GetArray("extensions")?.Objects ?? []).Where(e => e.GetString("name") == ServersExtension)
            .SelectMany(e => (e["extension"] as ApiArray ?? e.GetObject("extension")?.GetArray("servers"))?.Strings ?? []);
        var servers = more.Prepend(cluster.Text("server") ?? "").Where(s => s.Length > 0)
            .Select(s => s.Contains("://", StringComparison.Ordinal) ? s : "https://" + s)
            .Select(s => Uri.TryCreate(s, UriKind.Absolute, out var uri) && uri.Scheme is "https" or "http" ? uri : throw cluster.Error("server", $"\"{s}\" is not a valid HTTP(S) URL"))
            .Distinct()
            .ToList();
        return servers.Count > 0 ? servers : throw cluster.Error("server", "is required");
    }

    private List<string> NamesOf(string kind) => [.. _entries.Keys.Where(key => key.Kind == kind).Select(key => key.Name)];

    private KubeconfigEntry Find(string kind, string name) =>
        _entries.GetValueOrDefault((kind, name)) ?? throw Wrong($"{kind} \"{name}\" does not exist (defined: {string.Join(", ", NamesOf(kind).DefaultIfEmpty("none"))})");

    private ConfigurationException Wrong(string what) => new($"{_source}: {what}");

    private void AddEntries(KubeconfigEntry root, string kind)
    {
        foreach (var item in root.Fields.GetArray(kind + "s")?.Objects ?? [])
        {
            _entries.TryAdd((kind, item.GetString("name") ?? ""), root with { Fields = item.GetObject(kind) ?? [] });
        }
    }
}
