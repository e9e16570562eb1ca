using System.Text.RegularExpressions;
using Trireme.Api.Documents;
using Trireme.Primitives;

namespace Trireme.Cluster.Registries;

/// <summary>The mirrors, credentials and certificates of <c>registries.yaml</c>, which has k3s's format.</summary>
public sealed partial class RegistrySettings
{
    /// <summary>Stands for every registry without an entry of its own.</summary>
    internal const string Wildcard = "*";

    internal const string DockerHub = "docker.io";
    internal const string DockerHubServer = "registry-1.docker.io";

    /// <summary>The endpoints that are tried before each registry, in order.</summary>
    internal Dictionary<string, Uri[]> Mirrors { get; private init; } = [];

    /// <summary>By the host and port of a registry or an endpoint.</summary>
    internal Dictionary<string, RegistryAccess> Configs { get; private init; } = [];

    /// <exception cref="ConfigurationException">The text is invalid. The message repeats no value.</exception>
    public static RegistrySettings Parse(string yaml, string source)
    {
        var document = InputDocuments.ParseSettings(yaml, source);
        if (document.Duplicates is [var duplicate, ..])
        {
            throw new ConfigurationException($"{source}: {duplicate}");
        }

        try
        {
            var root = FileFields.Fields(document.Root, "the file", "mirrors", "configs");
            return new RegistrySettings
            {
                Mirrors = ByHost(root, "mirrors", ReadEndpoints),
                Configs = ByHost(root, "configs", RegistryAccess.Read),
            };
        }
        catch (FormatException e)
        {
            throw new ConfigurationException($"{source}: {e.Message}", e);
        }
    }

    internal RegistryAccess? AccessTo(string host) => Configs.GetValueOrDefault(Canonical(host));

    /// <summary>An entry may spell out the default port, which a parsed URL drops.</summary>
    internal RegistryAccess? AccessTo(Uri endpoint) =>
        AccessTo(endpoint.Authority) ?? AccessTo($"{endpoint.Host}:{endpoint.Port}");

    internal Uri[] MirrorsOf(string host) =>
        Mirrors.GetValueOrDefault(host) ?? Mirrors.GetValueOrDefault(Wildcard) ?? [];

    /// <summary>The fields of a mapping, which may be left empty.</summary>
    internal static ApiObject Section(ApiNode? node, string what, params string[] known) =>
        IsEmpty(node) ? new ApiObject() : FileFields.Fields(node, what, known);

    private static bool IsEmpty(ApiNode? node) => node is null or ApiScalar { Text: "" };

    private static string Canonical(string host) => host is "index.docker.io" or DockerHubServer ? DockerHub : host;

    private static Dictionary<string, T> ByHost<T>(ApiObject root, string field, Func<string, ApiNode?, T> read)
    {
        var result = new Dictionary<string, T>(StringComparer.Ordinal);
        if (IsEmpty(root[field]))
        {
            return result;
        }

        var entries = root.GetObject(field) ?? throw new FormatException($"{field} must be a mapping of registries");
        foreach (var (host, _) in entries)
        {
            // The name becomes a directory.
            if (host != Wildcard && !HostAndPort().IsMatch(host))
            {
                throw new FormatException(
                    $"{field}: \"{host}\" must be HOST, HOST:PORT or \"*\", without scheme or path"
                );
            }

            try
            {
                if (!result.TryAdd(Canonical(host.ToLowerInvariant()), read(host, entries[host])))
                {
                    throw new FormatException("another entry names the same registry");
                }
            }
            catch (FormatException e)
            {
                throw new FormatException($"{field}: {host}: {e.Message}", e);
            }
        }

        return result;
    }

    private static Uri[] ReadEndpoints(string host, ApiNode? node)
    {
        if (node?["rewrite"] is not null)
        {
            throw new FormatException(
                $"rewrite is not supported: to add a prefix to the images of {host}, use https://HOST/v2/PREFIX"
            );
        }

        return Section(node, "a mirror", "endpoint")["endpoint"] switch
        {
            ApiArray endpoints => [.. endpoints.Select(ReadEndpoint).Distinct()],
            { } endpoint when !IsEmpty(endpoint) => [ReadEndpoint(endpoint)],
            _ => [],
        };
    }

    private static Uri ReadEndpoint(ApiNode node)
    {
        var text = node.AsString() ?? "";
        var full = text.Contains("://", StringComparison.Ordinal) ? text : "https://" + text;
        return
            Uri.TryCreate(full.TrimEnd('/'), UriKind.Absolute, out var url)
            && url is { Scheme: "http" or "https", UserInfo: "", Query: "", Fragment: "" }
            ? url
            : throw new FormatException("an endpoint must be an http:// or https:// URL without credentials or query");
    }

    [GeneratedRegex(@"\A([A-Za-z0-9][-A-Za-z0-9.]{0,240}|\[[0-9A-Fa-f:]{2,39}\])(:[0-9]{1,5})?\z")]
    private static partial Regex HostAndPort();
}
