using System.IO.Enumeration;
using System.Text;
using System.Text.Json;
using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Cri.V1;
using Trireme.Primitives;

namespace Trireme.Kubelet.Images;

/// <summary>Credentials out of imagePullSecrets, matched to images by the rules of Kubernetes.</summary>
internal sealed class DockerKeyring
{
    private readonly List<(Location Key, PullCredential Credential)> _entries = [];

    /// <summary>Adds what a secret of type dockerconfigjson or dockercfg holds; others hold nothing.</summary>
    public void Add(Secret secret)
    {
        var source = $"{secret.Metadata.Namespace}/{secret.Metadata.Name}/{secret.Metadata.Uid}";
        if (secret.Data?.GetValueOrDefault(".dockerconfigjson") is { } config)
        {
            AddEntries(source, config, nested: true);
        }
        else if (secret.Data?.GetValueOrDefault(".dockercfg") is { } legacy)
        {
            AddEntries(source, legacy, nested: false);
        }
    }

    /// <summary>Credentials for an image, the most specific first; empty when anonymous access has to do.</summary>
    public IReadOnlyList<PullCredential> For(ImageReference image)
    {
        // In reverse order, a longer path comes before its prefix and a name before a wildcard.
        return
        [
            .. _entries
                .Where(entry => entry.Key.Covers(image))
                .OrderByDescending(entry => entry.Key.Host + entry.Key.Path, StringComparer.Ordinal)
                .Select(entry => entry.Credential),
        ];
    }

    public static bool Matches(string pattern, ImageReference image) => Location.Parse(pattern).Covers(image);

    /// <summary>One name for all hosts of Docker Hub.</summary>
    public static string CanonicalHost(string host) =>
        host is "index.docker.io" or "registry-1.docker.io" ? "docker.io" : host;

    /// <summary>Reads an entry of Docker's <c>config.json</c>; null if it is malformed.</summary>
    public static AuthConfig? ReadLogin(JsonElement entry)
    {
        try
        {
            var pair = Text("auth") is { Length: > 0 } encoded ? Decode(encoded) : [Text("username"), Text("password")];
            return pair is [var user, var password]
                ? new AuthConfig
                {
                    Username = user,
                    Password = password,
                    IdentityToken = Text("identitytoken"),
                }
                : null;
        }
        catch (Exception e) when (e is InvalidOperationException or FormatException)
        {
            return null;
        }

        string Text(string name) => Field(entry, name)?.GetString() ?? "";
    }

    /// <summary>Adds the logins of a JSON object, or of its field <c>auths</c> if they are nested.</summary>
    public void AddEntries(string source, byte[] json, bool nested)
    {
        try
        {
            using var document = JsonDocument.Parse(json);
            if ((nested ? Field(document.RootElement, "auths") : document.RootElement) is not { } auths)
            {
                return;
            }

            foreach (var entry in auths.EnumerateObject())
            {
                if (ReadLogin(entry.Value) is { } login)
                {
                    _entries.Add((Location.Parse(entry.Name), new PullCredential(source, login)));
                }
            }
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            // A broken secret is as good as none: the pull is tried without it and its failure tells the user.
        }
    }

    private static string[] Decode(string encoded)
    {
        var text = string.Concat(encoded.Where(c => !char.IsWhiteSpace(c)));
        var padded = text.PadRight((text.Length + 3) / 4 * 4, '=');
        return Encoding.UTF8.GetString(Base64Text.Decode(padded)).Split(':', 2);
    }

    // Go ignores the case of field names.
    private static JsonElement? Field(JsonElement parent, string name) =>
        parent
            .EnumerateObject()
            .Where(field => field.Name.Equals(name, StringComparison.OrdinalIgnoreCase))
            .Select(field => (JsonElement?)field.Value)
            .LastOrDefault();

    /// <summary>The key of an entry: a host with its port, and the beginning of a path.</summary>
    private sealed record Location(string Host, string Path)
    {
        public static Location Parse(string key)
        {
            var parts = key.Split("://", 2)[^1].Split('/');
            var path = parts is [_, "v1" or "v2", .. var rest] ? rest : parts[1..];
            return new(CanonicalHost(parts[0]), "/" + string.Join('/', path));
        }

        public bool Covers(ImageReference image) =>
            $"/{image.Repository}/".StartsWith(Path, StringComparison.Ordinal)
            && (CoversHost(image.Registry) || CoversHost(CanonicalHost(image.Registry)));

        private static (string[] Labels, string Port) Split(string host)
        {
            var end = host.LastIndexOf(':') > host.LastIndexOf(']') ? host.LastIndexOf(':') : host.Length;
            return (host[..end].Split('.'), host[end..]);
        }

        // A wildcard stays within one label, and never covers a port.
        private bool CoversHost(string host)
        {
            var (pattern, target) = (Split(Host), Split(host));
            return pattern.Port == target.Port
                && pattern.Labels.Length == target.Labels.Length
                && pattern
                    .Labels.Zip(target.Labels)
                    .All(pair => FileSystemName.MatchesSimpleExpression(pair.First, pair.Second));
        }
    }
}
