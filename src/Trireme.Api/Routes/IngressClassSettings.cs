using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Validation;

namespace Trireme.Api.Routes;

/// <summary>The annotations of an IngressClass that stand in for the flags of an ingress controller.</summary>
public sealed class IngressClassSettings(ObjectMeta metadata)
{
    public const string BuiltInClass = "trireme";
    public const string AddressKey = "trireme.dev/address";
    public const string DefaultCertificateKey = "trireme.dev/default-certificate";
    public const string SslRedirectKey = "trireme.dev/ssl-redirect";
    public const string ExternalNamesKey = "trireme.dev/external-names";
    public const string SharedAddress = "shared";
    public const string AutomaticAddress = "auto";

    /// <summary>Marks the Service of a class with its own address.</summary>
    public const string ServiceLabel = "trireme.dev/own-address";

    public string Name => metadata.Name ?? "";

    /// <summary>True for an invalid value too, so that a typo does not put a private class on the shared address.</summary>
    public bool HasOwnAddress => Read(AddressKey) is not (null or SharedAddress);

    /// <summary>Whether it has the address of the built-in class without anybody having said so.</summary>
    public bool SharesAddressByDefault => Name != BuiltInClass && Read(AddressKey) is null;

    public string? WantedAddress => AddressRules.TryParse(Read(AddressKey), out var address) ? $"{address}" : null;

    public bool IsAddressValid =>
        Read(AddressKey) is null or SharedAddress or AutomaticAddress || WantedAddress is not null;

    /// <summary>Null if the class does not say.</summary>
    public bool? RedirectsToHttps => AnnotationValues.Flag(Read(SslRedirectKey));

    public bool FollowsExternalNames => AnnotationValues.Flag(Read(ExternalNamesKey)) == true;

    public (string Namespace, string Name)? DefaultCertificate =>
        Read(DefaultCertificateKey)?.Split('/') is [var space, var name] && IsName(space) && IsName(name)
            ? (space, name)
            : null;

    public IEnumerable<RouteProblem> Problems()
    {
        if (!IsAddressValid)
        {
            yield return new(
                $"{AddressKey} must be shared, auto or an IP address. Until it is, nothing is served",
                true
            );
        }

        if (Read(DefaultCertificateKey) is not null && DefaultCertificate is null)
        {
            yield return new($"{DefaultCertificateKey} must be NAMESPACE/SECRET", false);
        }

        string[] flags = [SslRedirectKey, ExternalNamesKey];
        foreach (var key in flags.Where(key => Read(key) is { } value && AnnotationValues.Flag(value) is null))
        {
            yield return new($"{key} must be true or false", false);
        }
    }

    private static bool IsName(string text) => NameRules.Dns1123Subdomain(text).Count == 0;

    private string? Read(string key) => metadata.Annotations?.GetValueOrDefault(key)?.Trim();
}
