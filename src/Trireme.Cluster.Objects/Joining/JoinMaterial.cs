using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Snapshots;
using Trireme.Primitives;

namespace Trireme.Cluster.Joining;

/// <summary>What a cluster keeps for machines that join: its settings, its encrypted authorities, tokens and the public announcement.</summary>
internal static class JoinMaterial
{
    public const string System = "kube-system";
    public const string Public = "kube-public";
    public const string ConfigName = "trireme-config";
    public const string NodeSettingsName = "trireme-node-settings";
    public const string CertificatesName = "trireme-certs";
    public const string ClusterInfoName = "cluster-info";
    public const string AuthoritiesName = "trireme-authorities";

    /// <summary>The ConfigMap by which machines learn what program they are to run.</summary>
    public const string UpgradeName = "trireme-upgrade";

    /// <summary>The ConfigMap that holds the settings.</summary>
    public static readonly NamespacedName Settings = new(System, ConfigName);

    private const string ConfigKey = "cluster";
    private const string SettingsKey = "apiserver-settings";

    /// <summary>The settings that all machines of a cluster share.</summary>
    public static ConfigMap Config(MachineConfig config) => new()
    {
        Metadata = new ObjectMeta { Name = ConfigName, Namespace = System },
        Data = new Dictionary<string, string> { [ConfigKey] = config.ToClusterYaml() },
    };

    /// <summary>Takes the cluster's settings into a machine's own.</summary>
    /// <exception cref="ConfigurationException">The ConfigMap holds no settings.</exception>
    public static MachineConfig Merge(ConfigMap map, MachineConfig machine) => machine.WithClusterYaml(
        map.Data?.GetValueOrDefault(ConfigKey) ?? throw new ConfigurationException($"ConfigMap {System}/{ConfigName} has no {ConfigKey}"));

    /// <summary>The authorities, the service-account key and the files that configure the API server, encrypted.</summary>
    public static Secret Certificates(MachineDirectory directory, CertificateKey key)
    {
        var keys = PkiDirectory.SharedFiles.Concat(File.Exists(Path.Combine(directory.Pki, PkiDirectory.EncryptionKey)) ? [PkiDirectory.EncryptionKey] : []);
        var data = keys.ToDictionary(SecretKeyOf, f => key.Encrypt(f, File.ReadAllBytes(Path.Combine(directory.Pki, f))));
        var settings = directory.ApiServerSettings().Concat(BackupSite.Files(directory)).ToDictionary(f => Path.GetRelativePath(directory.Root, f), File.ReadAllBytes);
        data[SettingsKey] = key.Encrypt(SettingsKey, JsonSerializer.SerializeToUtf8Bytes(settings, JoinJson.Default.DictionaryStringByteArray));
        return new Secret { Metadata = new ObjectMeta { Name = CertificatesName, Namespace = System }, Type = "Opaque", Data = data };
    }

    /// <summary>Decrypts what a machine of this role gets, and writes it. Settings that the machine has already stay.</summary>
    /// <exception cref="PhaseException">The key is wrong, or a file is missing.</exception>
    public static void SaveCertificates(Secret secret, CertificateKey key, MachineDirectory directory, MachineRole role = MachineRole.Server)
    {
        // What need not be there comes first: by the authorities a join that was interrupted knows that it has all.
        if (Has(SettingsKey))
        {
            // Without them this server would let in whom the others refuse.
            foreach (var (file, content) in JsonSerializer.Deserialize(Open(SettingsKey), JoinJson.Default.DictionaryStringByteArray)!)
            {
                if (directory.Within(file) is var path && !File.Exists(path))
                {
                    PrivateFile.Write(path, content, durable: true);
                }
            }
        }

        foreach (var file in PkiDirectory.SharedWith(role).Prepend(PkiDirectory.EncryptionKey).Where(f => f != PkiDirectory.EncryptionKey || Has(f)))
        {
            PrivateFile.Write(Path.Combine(directory.Pki, file), Open(file), durable: true);
        }

        bool Has(string optional) => role == MachineRole.Server && secret.Data?.ContainsKey(optional) == true;

        byte[] Open(string file)
        {
            try
            {
                return key.Decrypt(
                    file, secret.Data?.GetValueOrDefault(SecretKeyOf(file))
                        ?? throw new PhaseException($"Secret {System}/{CertificatesName} lacks {file}: run 'trireme certs upload' on a server"));
            }
            catch (CryptographicException e)
            {
                throw new PhaseException("The certificate key cannot decrypt the uploaded CAs: run 'trireme certs upload' on a server to get a valid key", e);
            }
        }
    }

    /// <summary>The Secret that makes a token valid.</summary>
    /// <param name="token">The token.</param>
    /// <param name="expires">End of its validity, null for never.</param>
    /// <param name="description">What it is for.</param>
    /// <param name="forServers">Whether servers join with it too.</param>
    public static Secret Token(BootstrapToken token, DateTimeOffset? expires, string description, bool forServers = false)
    {
        var data = new Dictionary<string, byte[]>
        {
            ["token-id"] = Encoding.UTF8.GetBytes(token.Id),
            ["token-secret"] = Encoding.UTF8.GetBytes(token.Secret),
            ["description"] = Encoding.UTF8.GetBytes(description),
            ["usage-bootstrap-authentication"] = "true"u8.ToArray(),
            ["usage-bootstrap-signing"] = "true"u8.ToArray(),
            ["auth-extra-groups"] = Encoding.UTF8.GetBytes(forServers ? $"{BootstrapToken.Group},{BootstrapToken.ServerGroup}" : BootstrapToken.Group),
        };
        if (expires is { } end)
        {
            data["expiration"] = Encoding.UTF8.GetBytes(end.ToUniversalTime().ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture));
        }

        return new Secret
        {
            Metadata = new ObjectMeta { Name = token.SecretName, Namespace = System },
            Type = WellKnownSecretTypes.BootstrapToken,
            Data = data,
        };
    }

    /// <summary>The announcement that anybody may read: authority and servers.</summary>
    public static ConfigMap ClusterInfo(MachineConfig config, string authorityPem) => new()
    {
        Metadata = new ObjectMeta { Name = ClusterInfoName, Namespace = Public },
        Data = new Dictionary<string, string>
        {
            ["kubeconfig"] = KubeconfigWriter.Announcement(
                authorityPem, [.. new[] { config.PublicServer, MachineConfig.ApiServerUrl(config.AdvertiseAddress) }.Distinct()]),
        },
    };

    // Keys of a Secret know no slash.
    private static string SecretKeyOf(string file) => file.Replace('/', '-');
}

[JsonSerializable(typeof(Dictionary<string, byte[]>))]
internal sealed partial class JoinJson : JsonSerializerContext;
