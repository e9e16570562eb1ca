using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Trireme.Api.Documents;
using Trireme.ApiServer;
using Trireme.ApiServer.Requests;

namespace Trireme.Testing;

/// <summary>The files of one cluster, in a folder of its own. Its tokens are its own; keys are made once for all clusters of the process.</summary>
internal sealed class Credentials : IDisposable
{
    /// <summary>Controllers, scheduler and nodes, and what the cluster does for the test.</summary>
    public const string OwnUser = "system:trireme-testing";

    private static readonly Lazy<Keys> s_keys = new(MakeKeys);

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("trireme-testing-");

    public Credentials()
    {
        var keys = s_keys.Value;
        Options = new ApiServerOptions
        {
            BindAddresses = [IPAddress.Loopback],
            TlsCertificateFile = Write("server.crt", keys.Certificate),
            TlsPrivateKeyFile = Write("server.key", keys.Key),
            ServiceAccountSigningKeyFile = Write("sa.key", keys.SigningKey),
            TokenAuthFile = Write("tokens.csv", $"{AdminToken},kubernetes-admin,,{UserInfo.SystemMasters}\n{OwnToken},{OwnUser},,{UserInfo.SystemMasters}\n"),
        };
        AuthorityFile = Write("ca.crt", Authority);
    }

    /// <summary>In PEM. Its key is forgotten: it has signed one certificate, for this machine.</summary>
    public static string Authority => s_keys.Value.Authority;

    public string AdminToken { get; } = RandomNumberGenerator.GetHexString(32);

    public string OwnToken { get; } = RandomNumberGenerator.GetHexString(32);

    public string AuthorityFile { get; }

    /// <summary>Of an API server with these files.</summary>
    public ApiServerOptions Options { get; }

    /// <summary>Begins to make the keys on another thread. Who needs them waits for that, and learns of a failure.</summary>
    public static void Prepare() => _ = Task.Run(() => s_keys.Value);

    /// <summary>For 127.0.0.1, ::1 and localhost, with its key.</summary>
    public static X509Certificate2 ServingCertificate()
    {
        // The TLS of Windows takes no key that is in memory only.
        var certificate = X509Certificate2.CreateFromPem(s_keys.Value.Certificate, s_keys.Value.Key);
        return OperatingSystem.IsWindows() ? X509CertificateLoader.LoadPkcs12(certificate.Export(X509ContentType.Pkcs12), null) : certificate;
    }

    /// <returns>The path.</returns>
    public string WriteKubeconfig(Uri server)
    {
        const string Name = "trireme-testing";
        var cluster = new ApiObject { ["server"] = server.GetLeftPart(UriPartial.Authority), ["certificate-authority-data"] = Convert.ToBase64String(Encoding.ASCII.GetBytes(Authority)) };
        return Write("kubeconfig", YamlDocuments.ToYaml(new ApiObject
        {
            ["apiVersion"] = "v1",
            ["kind"] = "Config",
            ["clusters"] = One("cluster", cluster),
            ["users"] = One("user", new() { ["token"] = AdminToken }),
            ["contexts"] = One("context", new() { ["cluster"] = Name, ["user"] = Name, ["namespace"] = "default" }),
            ["current-context"] = Name,
        }));

        static ApiArray One(string kind, ApiObject value) => new([new ApiObject { ["name"] = Name, [kind] = value }]);
    }

    public void Dispose() => _folder.Delete(recursive: true);

    private static Keys MakeKeys()
    {
        using ECDsa authorityKey = NewKey(), key = NewKey(), signingKey = NewKey();
        var now = TimeProvider.System.GetUtcNow();
        var (from, until) = (now.AddDays(-1), now.AddYears(10));
        var root = new CertificateRequest("CN=trireme-testing-ca", authorityKey, HashAlgorithmName.SHA256);
        root.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        root.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign, true));
        root.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(root.PublicKey, false));
        using var authority = root.CreateSelfSigned(from, until);

        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName("localhost");
        names.AddIpAddress(IPAddress.Loopback);
        names.AddIpAddress(IPAddress.IPv6Loopback);
        var leaf = new CertificateRequest("CN=localhost", key, HashAlgorithmName.SHA256);
        leaf.CertificateExtensions.Add(names.Build());
        leaf.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid("1.3.6.1.5.5.7.3.1")], false)); // server authentication
        leaf.CertificateExtensions.Add(X509AuthorityKeyIdentifierExtension.CreateFromCertificate(authority, includeKeyIdentifier: true, includeIssuerAndSerial: false));

        // macOS trusts no server's certificate of more than 825 days.
        using var certificate = leaf.Create(authority, from, now.AddYears(2), [1]);
        return new(authority.ExportCertificatePem(), certificate.ExportCertificatePem(), key.ExportPkcs8PrivateKeyPem(), signingKey.ExportPkcs8PrivateKeyPem());

        static ECDsa NewKey() => ECDsa.Create(ECCurve.NamedCurves.nistP256);
    }

    private string Write(string name, string text)
    {
        var path = Path.Combine(_folder.FullName, name);
        File.WriteAllText(path, text);
        return path;
    }

    private sealed record Keys(string Authority, string Certificate, string Key, string SigningKey);
}
