using System.Security.Cryptography;
using System.Text;
using Trireme.Api.Documents;
using Trireme.Primitives;

namespace Trireme.Cluster.Registries;

/// <summary>Turns <c>registries.yaml</c> into the files that containerd and the kubelet read at every pull.</summary>
public sealed class RegistryFiles
{
    /// <summary>Tells the kubelet <see cref="CredentialsPath"/>. An older kubelet would refuse a flag.</summary>
    public const string CredentialsVariable = "TRIREME_REGISTRY_CREDENTIALS";

    /// <summary>Tells the kubelet where <see cref="ProvidersFile"/> is.</summary>
    public const string ProvidersVariable = "TRIREME_CREDENTIAL_PROVIDERS";

    /// <summary>The kubelet's <c>CredentialProviderConfig</c>, in the data directory.</summary>
    public const string ProvidersFile = "credential-providers.yaml";

    private const string OperatorHosts = "/etc/containerd/certs.d";

    private readonly Dictionary<string, string> _files = new(StringComparer.Ordinal);
    private readonly RegistrySettings _settings;
    private readonly string _root;

    private RegistryFiles(RegistrySettings settings, string root) => (_settings, _root) = (settings, root);

    public static string SettingsPath(MachineDirectory directory) => Path.Combine(directory.Root, "registries.yaml");

    /// <summary>A JSON object that lists, by registry or <c>*</c>, the logins to try and the server of each.</summary>
    public static string CredentialsPath(MachineDirectory directory) => $"{RootOf(directory)}/credentials.json";

    /// <summary>containerd's <c>config_path</c>. The first directory with the host or a <c>_default</c> wins.</summary>
    internal static string SearchPath(MachineDirectory directory) =>
        $"{directory.MirrorHosts}:{RootOf(directory)}/named:{OperatorHosts}:{RootOf(directory)}/wildcard";

    /// <exception cref="ConfigurationException">The settings are invalid; the earlier files stay.</exception>
    /// <exception cref="IOException">The disk is full or broken.</exception>
    public static void Write(MachineDirectory directory)
    {
        var path = SettingsPath(directory);
        var settings = RegistrySettings.Parse(File.Exists(path) ? InputFile.Read(path) : "", path);
        var files = new RegistryFiles(settings, RootOf(directory));
        files.AddHosts();
        files.AddCredentials(CredentialsPath(directory));
        foreach (var (file, content) in files._files)
        {
            PrivateFile.Ensure(file, content);
        }

        files.RemoveOthers();
    }

    private static string RootOf(MachineDirectory directory) => Path.Combine(directory.Containerd, "registries");

    private static string Quote(string text) =>
        $"\"{text.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("\"", "\\\"", StringComparison.Ordinal)}\"";

    private void AddHosts()
    {
        // Credentials alone need no file, which would hide the operator's own.
        foreach (
            var host in _settings.Mirrors.Keys.Union(_settings.Configs.Where(c => c.Value.HasTls).Select(c => c.Key))
        )
        {
            // containerd 1.6 requires the table even if it is empty.
            List<string> lines = [.. TlsLines(_settings.AccessTo(host)), "[host]"];
            foreach (var endpoint in _settings.MirrorsOf(host))
            {
                lines.Add($"[host.{Quote(endpoint.AbsoluteUri.TrimEnd('/'))}]");
                lines.Add("capabilities = [\"pull\", \"resolve\"]");
                if (endpoint.AbsolutePath != "/")
                {
                    lines.Add("override_path = true");
                }

                if (endpoint.Scheme == Uri.UriSchemeHttps)
                {
                    lines.AddRange(TlsLines(_settings.AccessTo(endpoint)));
                }
            }

            var folder = host == RegistrySettings.Wildcard ? "wildcard/_default" : $"named/{host}";
            _files[$"{_root}/{folder}/hosts.toml"] = string.Join('\n', lines) + "\n";
        }
    }

    private IEnumerable<string> TlsLines(RegistryAccess? own)
    {
        if ((own is { HasTls: true } ? own : _settings.AccessTo(RegistrySettings.Wildcard)) is not { } access)
        {
            yield break;
        }

        string[] bundles = [.. new[] { access.CaFile, access.Ca is { } pem ? AddCa(pem) : null }.OfType<string>()];
        if (bundles.Length > 0)
        {
            yield return $"ca = [{string.Join(", ", bundles.Select(Quote))}]";
        }

        if (access is { CertificateFile: { } certificate, KeyFile: { } key })
        {
            yield return $"client = [[{Quote(certificate)}, {Quote(key)}]]";
        }

        if (access.SkipsVerification)
        {
            yield return "skip_verify = true";
        }
    }

    private string AddCa(string pem)
    {
        var path = $"{_root}/ca-{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(pem)))[..16]}.crt";
        _files[path] = pem;
        return path;
    }

    private void AddCredentials(string path)
    {
        var registries = new ApiObject();
        foreach (var host in _settings.Mirrors.Keys.Union(_settings.Configs.Keys))
        {
            var own = host == RegistrySettings.DockerHub ? RegistrySettings.DockerHubServer : host;
            var servers = _settings
                .MirrorsOf(host)
                .Select(endpoint => (endpoint.Authority, _settings.AccessTo(endpoint)));
            var logins = registries.GetOrAddArray(host);
            foreach (var (server, access) in servers.Append((own, _settings.AccessTo(host))).Distinct())
            {
                if (access?.Login?.Clone() is { } login)
                {
                    // containerd gives a login only to this host, so a mirror and its registry never see each other's.
                    login.Set("serveraddress", $"https://{server}");
                    logins.Add(login);
                }
            }
        }

        if (registries.Count > 0)
        {
            _files[path] = registries.ToString();
        }
    }

    // Directories too: containerd stops its search at an empty one.
    private void RemoveOthers()
    {
        var entries = Directory.Exists(_root)
            ? new DirectoryInfo(_root).GetFileSystemInfos("*", SearchOption.AllDirectories)
            : [];
        var wanted = _files.Keys.Select(file => Path.GetFullPath(file) + "/").ToList();
        foreach (var entry in entries.OrderByDescending(entry => entry.FullName.Length))
        {
            if (!wanted.Exists(file => file.StartsWith(entry.FullName + "/", StringComparison.Ordinal)))
            {
                entry.Delete();
            }
        }
    }
}
