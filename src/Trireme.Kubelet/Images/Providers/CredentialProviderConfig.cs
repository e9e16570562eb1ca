using Trireme.Api.Documents;
using Trireme.Primitives;

namespace Trireme.Kubelet.Images.Providers;

/// <summary>One entry of <c>providers</c>.</summary>
internal sealed record ProviderSettings(
    string Name,
    string ApiVersion,
    string[] MatchImages,
    TimeSpan DefaultCacheDuration,
    string[] Args,
    (string Name, string Value)[] Env,
    TokenSettings? Token
);

/// <summary>What a provider is told about the pod's service account.</summary>
internal sealed record TokenSettings(
    string Audience,
    bool CachesPerToken,
    bool RequiresAccount,
    string[] RequiredAnnotations,
    string[] OptionalAnnotations
);

/// <summary>Reads Kubernetes' <c>CredentialProviderConfig</c>. Errors quote no values, which may be secret.</summary>
public sealed class CredentialProviderConfig
{
    private const string ProviderGroup = "credentialprovider.kubelet.k8s.io";

    private readonly InputDocument _document;
    private readonly string _source;

    /// <exception cref="ConfigurationException">The text is invalid. The message names the source and line.</exception>
    public CredentialProviderConfig(string text, string source)
    {
        (_document, _source) = (InputDocuments.ParseSingle(text, source), source);
        var root = Mapping(_document.Root, "apiVersion", "kind", "providers");
        Choice(root, "kind", "CredentialProviderConfig");
        Choice(root, "apiVersion", VersionsOf("kubelet.config.k8s.io"));
        Providers = [.. Items(root, "providers").Select(ReadProvider)];
        Require(Providers.Length > 0, root, "providers", "must not be empty");
        Require(
            Providers.DistinctBy(provider => provider.Name).Count() == Providers.Length,
            root,
            "providers",
            "must have unique names"
        );
    }

    internal ProviderSettings[] Providers { get; }

    private static string[] VersionsOf(string group) => [$"{group}/v1", $"{group}/v1beta1", $"{group}/v1alpha1"];

    private ProviderSettings ReadProvider(ApiNode node)
    {
        var entry = Mapping(
            node,
            "name",
            "apiVersion",
            "matchImages",
            "defaultCacheDuration",
            "args",
            "env",
            "tokenAttributes"
        );
        var name = Text(entry, "name");
        Require(
            name is not ("." or "..") && !name.AsSpan().ContainsAny("/ \0"),
            entry,
            "name",
            "must be a file name without spaces"
        );
        var version = Choice(entry, "apiVersion", VersionsOf(ProviderGroup));
        var images = Texts(entry, "matchImages");
        var arePatterns = images.All(image => image.Length > 0 && !image.Any(char.IsWhiteSpace));
        Require(images.Length > 0 && arePatterns, entry, "matchImages", "must list patterns such as *.example.com");
        var isDuration = GoDuration.TryParse(Text(entry, "defaultCacheDuration"), out var duration);
        Require(
            isDuration && duration >= TimeSpan.Zero,
            entry,
            "defaultCacheDuration",
            "must be a duration such as 12h"
        );
        var token = entry["tokenAttributes"] is { } attributes ? ReadToken(attributes) : null;
        Require(
            token is null || version == $"{ProviderGroup}/v1",
            entry,
            "tokenAttributes",
            $"needs {ProviderGroup}/v1"
        );
        return new(
            name,
            version,
            images,
            duration,
            Texts(entry, "args"),
            [.. Items(entry, "env").Select(ReadVariable)],
            token
        );
    }

    private (string Name, string Value) ReadVariable(ApiNode node)
    {
        var entry = Mapping(node, "name", "value");
        Require(entry["value"] is null || entry.GetString("value") is not null, entry, "value", "must be a string");
        return (Text(entry, "name"), entry.GetString("value") ?? "");
    }

    private TokenSettings ReadToken(ApiNode node)
    {
        const string audience = "serviceAccountTokenAudience";
        const string account = "requireServiceAccount";
        const string required = "requiredServiceAccountAnnotationKeys";
        const string optional = "optionalServiceAccountAnnotationKeys";
        var entry = Mapping(node, audience, "cacheType", account, required, optional);
        Require(entry.GetBoolean(account) is not null, entry, account, "must be true or false");
        var token = new TokenSettings(
            Text(entry, audience),
            Choice(entry, "cacheType", "Token", "ServiceAccount") == "Token",
            entry.GetBoolean(account) == true,
            Texts(entry, required),
            Texts(entry, optional)
        );
        Require(token.RequiresAccount || token.RequiredAnnotations is [], entry, required, $"needs {account}: true");
        return token;
    }

    private ApiObject Mapping(ApiNode node, params string[] fields)
    {
        var known = string.Join(", ", fields);
        var mapping = node.AsObject()
            ?? throw new ConfigurationException(
                $"{_source}: line {_document.LineOf(node)}: expected a mapping with {known}"
            );
        foreach (var (key, _) in mapping)
        {
            Require(fields.Contains(key), mapping, key, $"is unknown; the fields are {known}");
        }

        return mapping;
    }

    private ApiArray Items(ApiObject parent, string key)
    {
        Require(parent[key] is null or ApiArray, parent, key, "must be a list");
        return parent.GetArray(key) ?? [];
    }

    private string[] Texts(ApiObject parent, string key)
    {
        var items = Items(parent, key);
        Require(items.All(item => item.AsString() is not null), parent, key, "must be a list of strings");
        return [.. items.Select(item => item.AsString()!)];
    }

    private string Text(ApiObject parent, string key)
    {
        Require(parent.GetString(key) is { Length: > 0 }, parent, key, "must be a non-empty string");
        return parent.GetString(key)!;
    }

    private string Choice(ApiObject parent, string key, params string[] choices)
    {
        var value = parent.GetString(key) ?? "";
        Require(choices.Contains(value), parent, key, $"must be {string.Join(" or ", choices)}");
        return value;
    }

    private void Require(bool condition, ApiObject parent, string key, string problem)
    {
        if (!condition)
        {
            throw new ConfigurationException($"{_source}: line {_document.LineOf(parent, key)}: {key} {problem}");
        }
    }
}
