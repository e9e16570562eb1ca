using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.RegularExpressions;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Routes;
using Trireme.Client;
using Trireme.Ingress.Objects;
using Trireme.Ingress.Watching;

namespace Trireme.Ingress.Planning;

internal sealed partial class References
{
    private const string CaKey = "ca.crt";

    /// <summary>A Secret in the namespace of an object.</summary>
    public TlsSecret.Reading Secret(IKubernetesObject from, string name) =>
        Secret(from, new NamespacedName(from.Metadata.Namespace!, name));

    /// <summary>A Secret that an administrator has named. It counts against no namespace.</summary>
    public TlsSecret.Reading SecretOfCluster(NamespacedName name)
    {
        var secret = stock.Secrets[name];
        plan.IsComplete &= secret.IsKnown;
        return secret.Current;
    }

    /// <summary>Records that an object serves hosts with a Secret of its namespace, which ACME may then fill.</summary>
    public void NoteCertificateUse(IKubernetesObject from, Front front, string secret, List<string> hosts)
    {
        var name = new NamespacedName(from.Metadata.Namespace!, secret);
        if (WatchRefusal(from, "Secret", name) is null)
        {
            plan.CertificateUses.Add(new(from, front, name, hosts));
        }
    }

    /// <summary>The CA certificates in a Secret.</summary>
    /// <exception cref="UnsupportedValueException">There are none that can be used.</exception>
    public X509Certificate2Collection Authorities(IKubernetesObject from, string secret)
    {
        var (pem, problem) = CaBundle(from, new Reference { Kind = "Secret", Name = secret });
        return problem is null ? stock.Authorities[pem] : throw new UnsupportedValueException(problem.Message);
    }

    /// <summary>The key <c>ca.crt</c> of a ConfigMap or Secret in the namespace of an object.</summary>
    public (string Pem, Problem? Problem) CaBundle(IKubernetesObject from, Reference to)
    {
        var name = new NamespacedName(from.Metadata.Namespace!, to.Name ?? "");
        if (to is not { Group: null or "", Kind: "ConfigMap" or "Secret" })
        {
            return ("", new("InvalidKind", $"{to.Kind} \"{name}\" is not a ConfigMap or Secret"));
        }

        var (pem, refusal) = ("", WatchRefusal(from, to.Kind, name));
        if (refusal is null && to.Kind == "ConfigMap")
        {
            var watch = stock.ConfigMaps[name];
            plan.IsComplete &= watch.IsKnown;
            pem = watch.Get(name.Namespace, name.Name)?.Data?.GetValueOrDefault(CaKey) ?? "";
        }
        else if (refusal is null && Secret(from, name).Data is { } data)
        {
            pem = Encoding.UTF8.GetString(data.GetValueOrDefault(CaKey) ?? []);
            refusal = data.ContainsKey("ca.crl")
                ? $"Secret \"{name}\" has ca.crl, and revocation lists are not supported"
                : null;
        }

        pem = pem.TrimStart('\uFEFF');
        refusal ??=
            stock.Authorities[pem].Count == 0
                ? $"{to.Kind} \"{name}\" does not exist or has no PEM certificate in {CaKey}"
                : null;
        return (pem, refusal is null ? null : new("InvalidCACertificateRef", refusal));
    }

    /// <exception cref="UnsupportedValueException">
    /// The pattern is not supported, or the namespace has too many.
    /// </exception>
    public Regex NginxPattern(IKubernetesObject from, string pattern) =>
        Patterns.TryTake(from.Metadata.Namespace!, pattern)
            ? stock.NginxPatterns[pattern] ?? throw new UnsupportedValueException($"It must be {LinearPattern.Form}")
            : throw new UnsupportedValueException(Patterns.Exceeded);

    private TlsSecret.Reading Secret(IKubernetesObject from, NamespacedName name) =>
        WatchRefusal(from, "Secret", name) is { } refusal ? new(null, refusal) : SecretOfCluster(name);

    private string? WatchRefusal(IKubernetesObject from, string kind, NamespacedName name)
    {
        // The name becomes part of a selector.
        if (NameRules.Dns1123Subdomain(name.Name).Count > 0)
        {
            return $"\"{name.Name}\" is not a valid {kind} name";
        }

        return _secrets.TryTake(from.Metadata.Namespace!, $"{kind}/{name}") ? null : _secrets.Exceeded;
    }
}
