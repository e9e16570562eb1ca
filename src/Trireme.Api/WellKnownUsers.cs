namespace Trireme.Api;

/// <summary>Users and groups whose meaning Kubernetes defines.</summary>
/// <remarks>https://kubernetes.io/docs/reference/access-authn-authz/authentication/</remarks>
public static class WellKnownUsers
{
    /// <summary>Before a node's name, it makes the user as whom the node acts.</summary>
    public const string NodePrefix = "system:node:";

    /// <summary>Group of all nodes.</summary>
    public const string Nodes = "system:nodes";

    /// <summary>Group of all who have proved who they are.</summary>
    public const string Authenticated = "system:authenticated";

    /// <summary>Group of all who have not.</summary>
    public const string Unauthenticated = "system:unauthenticated";
}
