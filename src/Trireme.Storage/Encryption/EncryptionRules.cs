using System.Security.Cryptography;
using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.Primitives;

namespace Trireme.Storage.Encryption;

/// <summary>Which kinds are encrypted and how: Kubernetes' <c>EncryptionConfiguration</c> (<c>apiserver.config.k8s.io/v1</c>), with one provider more.</summary>
/// <remarks>
/// Providers: <c>trireme</c>, the store's own keys (<see cref="KeyRing"/>); <c>aesgcm</c> with keys in the file, its values as Kubernetes writes them; <c>identity</c>,
/// no encryption. The first of a kind writes, all read. What the store's own keys have encrypted is read in any case: servers get a new configuration one after the
/// other. Others are refused: <c>aescbc</c> protects no value against change, <c>secretbox</c> and <c>kms</c> need what is not here.
/// </remarks>
public sealed class EncryptionRules
{
    private readonly (string Prefix, EncryptionRule Rule)[] _rules;

    private EncryptionRules(IEnumerable<(string Prefix, EncryptionRule Rule)> rules) => _rules = [.. rules];

    /// <summary>What holds without a configuration: Secrets are encrypted with the store's own keys; those that are not yet are read as they are.</summary>
    /// <param name="root">Beginning of all keys of API objects, with a slash at the end.</param>
    public static EncryptionRules Default(string root) =>
        new([($"{root}secrets/", new EncryptionRule([new EncryptionProvider(EncryptionKind.Ring), new EncryptionProvider(EncryptionKind.Identity)]))]);

    /// <summary>Reads a configuration.</summary>
    /// <param name="yaml">YAML or JSON.</param>
    /// <param name="root">Beginning of all keys of API objects, with a slash at the end.</param>
    /// <exception cref="ConfigurationException">It is none, or asks for what is not supported; the message says where.</exception>
    public static EncryptionRules Parse(string yaml, string root)
    {
        ApiDocument document;
        try
        {
            document = YamlDocuments.Parse(yaml);
        }
        catch (ApiDocumentException e)
        {
            throw new ConfigurationException(e.Message, e);
        }

        if (document.Root.GetString("kind") != "EncryptionConfiguration" || document.Root.GetString("apiVersion") != "apiserver.config.k8s.io/v1")
        {
            throw new ConfigurationException("kind and apiVersion: must be EncryptionConfiguration of apiserver.config.k8s.io/v1");
        }

        var entries = document.Root.GetArray("resources")?.Objects.ToList() is { Count: > 0 } given ? given
            : throw new ConfigurationException("resources: Required value: at least one resources is required");
        var rules = new List<(string Prefix, EncryptionRule Rule)>();
        var byName = new Dictionary<string, EncryptionRule>(StringComparer.Ordinal);
        for (var i = 0; i < entries.Count; i++)
        {
            var providers = EncryptionProvider.ParseAll(entries[i].GetArray("providers"), $"resources[{i}].providers");
            var names = entries[i].GetArray("resources")?.Strings.ToList() is { Count: > 0 } list ? list
                : throw new ConfigurationException($"resources[{i}].resources: Required value: at least one resource is required");
            foreach (var name in names)
            {
                var field = $"resources[{i}].resources: Invalid value: \"{name}\"";
                var (resource, group) = Split(name, field);
                if (byName.GetValueOrDefault("*.*") is not null || resource != "*" && byName.ContainsKey("*." + group))
                {
                    throw new ConfigurationException($"{field}: is masked by an earlier rule");
                }

                if (byName.TryGetValue(name, out var earlier))
                {
                    // What was given for the same resource before goes first.
                    earlier.Providers.AddRange(providers);
                    continue;
                }

                var rule = new EncryptionRule([.. providers]);
                byName[name] = rule;
                rules.AddRange(Prefixes(root, resource, group).Select(p => (p, rule)));
            }
        }

        return new EncryptionRules(rules);
    }

    /// <summary>The rule for a key; null for one that is stored as it is.</summary>
    internal EncryptionRule? Find(string key)
    {
        var original = TrashKeys.Original(key);
        foreach (var (prefix, rule) in _rules)
        {
            if (original.StartsWith(prefix, StringComparison.Ordinal))
            {
                return rule;
            }
        }

        return null;
    }

    private static (string Resource, string Group) Split(string name, string field)
    {
        var dot = name.IndexOf('.', StringComparison.Ordinal);
        var (resource, group) = dot < 0 ? (name, "") : (name[..dot], name[(dot + 1)..]);
        return name switch
        {
            "*" => throw new ConfigurationException($"{field}: use '*.' to encrypt all the resources from core API group or *.* to encrypt all resources"),
            _ when resource.Length == 0 || name.Any(c => !char.IsAsciiLetterLower(c) && !char.IsAsciiDigit(c) && c is not ('.' or '-' or '*')) =>
                throw new ConfigurationException($"{field}: must be resource or resource.group"),
            _ when group == "*" && resource != "*" => throw new ConfigurationException($"{field}: encrypting the same resource across groups is not supported"),
            _ when group == "events.k8s.io" =>
                throw new ConfigurationException($"{field}: '*.events.k8s.io' objects are stored using the 'events' API group in etcd. Use 'events' instead in the config file"),
            _ => (resource, group),
        };
    }

    private static IEnumerable<string> Prefixes(string root, string resource, string group) => (resource, group) switch
    {
        ("*", "*") => [root],
        ("*", "") => BuiltInResources.All.Select(d => d.StorageResource).Where(r => r.Group.Length == 0).Select(r => $"{root}{r.Resource}/").Distinct(),
        ("*", _) => [$"{root}{group}/"],
        (_, "") => [$"{root}{resource}/"],
        _ => [$"{root}{group}/{resource}/"],
    };
}

/// <summary>How the values of a kind are stored: the first provider writes, all read.</summary>
internal sealed record EncryptionRule(List<EncryptionProvider> Providers)
{
    /// <summary>For kinds without a rule.</summary>
    public static EncryptionRule None { get; } = new([new EncryptionProvider(EncryptionKind.Identity)]);
}

internal enum EncryptionKind
{
    Identity,
    AesGcm,
    Ring,
}

/// <summary>One way to store values.</summary>
/// <param name="Kind">Which.</param>
/// <param name="Name">Name of the key in the file.</param>
/// <param name="Secret">The key in the file.</param>
internal sealed record EncryptionProvider(EncryptionKind Kind, string Name = "", byte[]? Secret = null)
{
    /// <exception cref="ConfigurationException">They are none that are known.</exception>
    public static List<EncryptionProvider> ParseAll(ApiArray? providers, string field)
    {
        var result = new List<EncryptionProvider>();
        foreach (var (provider, i) in (providers?.Objects ?? []).Select((p, i) => (p, i)))
        {
            var at = $"{field}[{i}]";
            if (provider.Count != 1)
            {
                throw new ConfigurationException($"{at}: Invalid value: more than one provider specified in a single element, should split into different list elements");
            }

            switch (provider.Names[0])
            {
                case "identity":
                    result.Add(new EncryptionProvider(EncryptionKind.Identity));
                    break;
                case "trireme":
                    result.Add(new EncryptionProvider(EncryptionKind.Ring));
                    break;
                case "aesgcm":
                    result.AddRange(ParseKeys(provider.GetObject("aesgcm")?.GetArray("keys"), $"{at}.aesgcm.keys"));
                    break;
                case var other:
                    throw new ConfigurationException($"{at}: Unsupported value: \"{other}\": supported values: \"trireme\", \"aesgcm\", \"identity\"");
            }
        }

        return result.Count > 0 ? result : throw new ConfigurationException($"{field}: Required value: at least one provider is required");
    }

    private static IEnumerable<EncryptionProvider> ParseKeys(ApiArray? keys, string field)
    {
        if (keys is not { Count: > 0 })
        {
            throw new ConfigurationException($"{field}: Required value: at least one keys is required");
        }

        foreach (var key in keys.Objects)
        {
            var name = key.GetString("name") is { Length: > 0 } text && !text.Contains(':', StringComparison.Ordinal)
                ? text : throw new ConfigurationException($"{field}.name: Required value: a name without ':'");
            var secret = new byte[32];
            if (!Base64Text.TryDecode(key.GetString("secret") ?? "", secret, out var length) || length is not (16 or 24 or 32))
            {
                // The value itself is a secret also when it is wrong.
                throw new ConfigurationException($"{field}.secret: Invalid value: \"{name}\": secret must be base64 of 16, 24 or 32 bytes");
            }

            yield return new EncryptionProvider(EncryptionKind.AesGcm, name, secret[..length]);
            CryptographicOperations.ZeroMemory(secret);
        }
    }
}
