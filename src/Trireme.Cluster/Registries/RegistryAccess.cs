using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Trireme.Api.Documents;
using Trireme.Primitives;

namespace Trireme.Cluster.Registries;

/// <summary>An entry of <c>configs</c> in <c>registries.yaml</c>: the credentials and TLS settings of a host.</summary>
internal sealed class RegistryAccess
{
    /// <summary>As an entry of Docker's <c>config.json</c>; null for anonymous access.</summary>
    public ApiObject? Login { get; private init; }

    /// <summary>PEM text, which needs no file on the nodes.</summary>
    public string? Ca { get; private init; }

    public string? CaFile { get; private init; }

    public string? CertificateFile { get; private init; }

    public string? KeyFile { get; private init; }

    public bool SkipsVerification { get; private init; }

    public bool HasTls { get; private init; }

    /// <exception cref="FormatException">The entry is invalid. The message repeats no value.</exception>
    public static RegistryAccess Read(string host, ApiNode? node)
    {
        var entry = RegistrySettings.Section(node, "a registry", "auth", "tls");
        var auth = RegistrySettings.Section(entry["auth"], "auth", "username", "password", "auth", "identity_token");
        string[] tlsFields = ["ca", "ca_file", "cert_file", "key_file", "insecure_skip_verify"];
        var tls = RegistrySettings.Section(entry["tls"], "tls", tlsFields);
        if (host == RegistrySettings.Wildcard && auth.Count > 0)
        {
            throw new FormatException("auth needs a host name, or any pod could have it sent to its own registry");
        }

        if ((Text(tls, "cert_file") is null) != (Text(tls, "key_file") is null))
        {
            throw new FormatException("cert_file and key_file must be set together");
        }

        return new RegistryAccess
        {
            Login = auth.Count > 0 ? ReadLogin(auth) : null,
            Ca = Text(tls, "ca") is { } pem ? ReadCertificates(pem) : null,
            CaFile = FilePath(tls, "ca_file"),
            CertificateFile = FilePath(tls, "cert_file"),
            KeyFile = FilePath(tls, "key_file"),
            SkipsVerification = FileFields.BooleanOf(Text(tls, "insecure_skip_verify") ?? "false")
                ?? throw new FormatException("insecure_skip_verify must be true or false"),
            HasTls = tls.Count > 0,
        };
    }

    private static ApiObject ReadLogin(ApiObject auth)
    {
        if (Text(auth, "username") is { } user && Text(auth, "password") is { } password)
        {
            return new ApiObject { { "username", user }, { "password", password } };
        }

        if (Text(auth, "identity_token") is { } token)
        {
            return new ApiObject { { "identitytoken", token } };
        }

        var encoded = Text(auth, "auth") ?? "";
        var decoded = new byte[encoded.Length];
        return
            Base64Text.TryDecode(encoded, decoded, out var length)
            && Encoding.UTF8.GetString(decoded, 0, length).Split(':', 2) is [var name, var secret]
            ? new ApiObject { { "username", name }, { "password", secret } }
            : throw new FormatException(
                "auth needs username and password, identity_token, or auth with USER:PASSWORD in base64"
            );
    }

    // Written again, because Go reads PEM more strictly than .NET does.
    private static string ReadCertificates(string pem)
    {
        const string Message = "ca must hold certificates in PEM format; use ca_file for a path";
        var certificates = new X509Certificate2Collection();
        try
        {
            certificates.ImportFromPem(pem);
        }
        catch (CryptographicException e)
        {
            throw new FormatException(Message, e);
        }

        return certificates.Count > 0
            ? certificates.ExportCertificatePems() + "\n"
            : throw new FormatException(Message);
    }

    private static string? FilePath(ApiObject parent, string field) =>
        Text(parent, field) switch
        {
            null => null,
            ['/', ..] path when !path.Any(char.IsControl) => path,
            _ => throw new FormatException($"{field} must be an absolute path"),
        };

    private static string? Text(ApiObject parent, string field) =>
        parent[field] switch
        {
            null or ApiScalar { Text: "" } => null,
            ApiScalar scalar => scalar.Text,
            _ => throw new FormatException($"{field} must be one value"),
        };
}
