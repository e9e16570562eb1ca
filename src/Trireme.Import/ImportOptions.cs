namespace Trireme.Import;

/// <summary>What to import, and how.</summary>
public sealed record ImportOptions
{
    /// <summary>The source's address. It identifies the source if the credentials cannot read kube-system.</summary>
    public required string Source { get; init; }

    public required string Target { get; init; }

    /// <summary>The namespace of the source's context, for credentials that cannot list namespaces.</summary>
    public string OwnNamespace { get; init; } = "default";

    /// <summary>Empty for all.</summary>
    public IReadOnlyList<string> Namespaces { get; init; } = [];

    /// <summary>Patterns of the form <c>KIND</c> or <c>KIND/NAME</c>. A namespace is excluded with its contents.</summary>
    public IReadOnlyList<string> Exclude { get; init; } = [];

    /// <summary>The target's class for a class of the source. A name that maps to itself is copied as it is.</summary>
    public IReadOnlyDictionary<string, string> StorageClasses { get; init; } = new Dictionary<string, string>();

    /// <inheritdoc cref="StorageClasses"/>
    public IReadOnlyDictionary<string, string> IngressClasses { get; init; } = new Dictionary<string, string>();

    /// <summary>How long to wait for the pods of webhooks.</summary>
    public TimeSpan WebhookTimeout { get; init; }
}
