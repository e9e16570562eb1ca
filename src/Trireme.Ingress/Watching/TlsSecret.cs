using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;

namespace Trireme.Ingress.Watching;

/// <summary>One Secret with a certificate, a CA or passwords, watched by its name: no other Secret ever reaches this process.</summary>
internal sealed class TlsSecret
{
    // Checking a key takes time that grows with the cube of its size. This is room for RSA of 8192 bits.
    private const int MaxKeyBytes = 8 << 10;
    private const int MaxChainBytes = 64 << 10;

    private static readonly Dictionary<string, byte[]> s_empty = [];

    private readonly NamespacedName _name;
    private readonly Followed<Secret> _watch;
    private volatile Reading _reading;
    private volatile bool _wasRead;

    public TlsSecret(WatchContext context, NamespacedName name)
    {
        _name = name;
        _reading = Read(null);
        _watch = new Followed<Secret>(context)
        {
            Namespace = name.Namespace,
            Selection = new() { FieldSelector = "metadata.name=" + name.Name },
            Matters = (_, present) =>
            {
                _reading = Read(present) with { Object = present };
                _wasRead = true;
                return true;
            },
        }.Set(true);
    }

    /// <summary>Whether the API has said what there is, and <see cref="Current"/> shows it: a Secret is listed a moment before it is read.</summary>
    public bool IsKnown => _watch.IsKnown && (_wasRead || _watch.Get(_name.Namespace, _name.Name) is null);

    public Reading Current => _reading;

    public void Stop() => _watch.Set(false);

    private Reading Read(Secret? secret)
    {
        if (secret is null)
        {
            return new(null, $"Secret \"{_name}\" not found");
        }

        if (secret.Data?.GetValueOrDefault("tls.crt") is not { Length: > 0 and <= MaxChainBytes } crt || secret.Data.GetValueOrDefault("tls.key") is not { Length: > 0 and <= MaxKeyBytes } key)
        {
            return new(null, $"Secret \"{_name}\" must have tls.crt of at most {MaxChainBytes} bytes and tls.key of at most {MaxKeyBytes}");
        }

        try
        {
            var pem = Encoding.UTF8.GetString(crt);
            var chain = new X509Certificate2Collection();
            chain.ImportFromPem(pem);
            var leaf = X509Certificate2.CreateFromPem(pem, Encoding.UTF8.GetString(key));
            chain.RemoveAt(0);

            // .NET ends a chain at the first root that this machine trusts, and so drops the cross-signed ones that older clients need.
            // Any list of our own replaces the machine's roots. It judges no peer: every handshake that does brings its own policy.
            var withoutRoots = SslCertificateTrust.CreateForX509Collection(new X509Certificate2Collection(leaf));
            return new(
                new SslServerAuthenticationOptions
                {
                    ServerCertificateContext = SslStreamCertificateContext.Create(leaf, chain, offline: true, withoutRoots),
                    EnabledSslProtocols = SslProtocols.Tls12 | SslProtocols.Tls13,
                    ApplicationProtocols = [SslApplicationProtocol.Http2, SslApplicationProtocol.Http11],
                },
                null);
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException or NotSupportedException)
        {
            return new(null, $"Secret \"{_name}\" does not contain a PEM certificate and matching key");
        }
    }

    /// <summary>What a handshake needs, or why there is nothing.</summary>
    internal sealed record Reading(SslServerAuthenticationOptions? Tls, string? Problem)
    {
        /// <summary>Null if the Secret does not exist.</summary>
        public Secret? Object { get; init; }

        /// <inheritdoc cref="Object"/>
        public Dictionary<string, byte[]>? Data => Object is null ? null : Object.Data ?? s_empty;
    }
}
