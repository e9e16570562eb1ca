namespace Trireme.Api;

/// <summary>Types of Secrets that one component writes and another reads.</summary>
/// <remarks>https://kubernetes.io/docs/concepts/configuration/secret/#secret-types</remarks>
public static class WellKnownSecretTypes
{
    /// <summary>A token with which a machine joins.</summary>
    public const string BootstrapToken = "bootstrap.kubernetes.io/token";

    /// <summary>A service account's token that is bound to no pod.</summary>
    public const string ServiceAccountToken = "kubernetes.io/service-account-token";
}
