using System.Text.Json.Serialization;
using Trireme.Cluster.Pki;

namespace Trireme.Cluster.Authorities;

/// <summary>Which certificate authorities the machines of a cluster trust, and which of them signs. Machines follow one revision after the other.</summary>
/// <param name="Revision">Grows with every change; a machine that has taken one up says so.</param>
/// <param name="Authorities">By their names in <see cref="PkiDirectory"/>.</param>
public sealed record AuthorityPlan(int Revision, IReadOnlyDictionary<string, AuthorityTrust> Authorities)
{
    /// <summary>Whether the operator's last request was to stop the rotation. Only the status uses it.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsCancelled { get; init; }

    /// <summary>Whether no further revision is needed.</summary>
    [JsonIgnore]
    public bool IsSettled => Authorities.Values.All(a => a.IsSettled);

    /// <summary>Whether it signs with the CAs that an earlier revision wanted, and trusts none that was to be dropped.</summary>
    public bool Fulfils(AuthorityPlan requested) => requested.Authorities.All(a =>
        Authorities[a.Key].Trusted[0].Id == a.Value.Wanted.Id && (a.Value.KeepsFormer || Authorities[a.Key].Trusted.Count == 1));

    /// <summary>The same with another state of one authority.</summary>
    public AuthorityPlan With(string name, AuthorityTrust trust) =>
        this with { Authorities = new Dictionary<string, AuthorityTrust>(Authorities) { [name] = trust } };
}

/// <summary>A generation of an authority.</summary>
/// <param name="Id">Hash of its public key (<see cref="CertificateInspection.PublicKeyHash(System.Security.Cryptography.X509Certificates.X509Certificate2)"/>).</param>
/// <param name="Pem">Its certificate.</param>
public sealed record TrustedAuthority(string Id, string Pem)
{
    /// <summary>
    /// Of the cluster's own authority: the public key (PEM) of the service accounts' tokens, which comes and goes with it, as who has stolen the one has the other.
    /// Null for the others, and in plans of earlier versions.
    /// </summary>
    public string? TokenKey { get; init; }

    /// <summary>Under which servers get the private part of <see cref="TokenKey"/>.</summary>
    [JsonIgnore]
    public string TokenKeyName => Id + ".tokens";
}

/// <summary>One authority in its generations.</summary>
public sealed record AuthorityTrust
{
    /// <summary>All that are trusted; the first of them signs.</summary>
    public required IReadOnlyList<TrustedAuthority> Trusted { get; init; }

    /// <summary>The one that is to sign in the end.</summary>
    public required TrustedAuthority Wanted { get; init; }

    /// <summary>The one that signed before; null when none was replaced.</summary>
    public TrustedAuthority? Former { get; init; }

    /// <summary>Whether the others stay trusted then: kubeconfigs of people hold certificates of theirs.</summary>
    public bool KeepsFormer { get; init; }

    /// <summary>Those that every machine is known to trust.</summary>
    public required IReadOnlyList<string> Accepted { get; init; }

    /// <summary>Those by which machines may still have certificates.</summary>
    public required IReadOnlyList<string> Issued { get; init; }

    /// <summary>
    /// The wanted authority's certificate once more, signed by its predecessor: clients that read the authority only when they started find their way from the new certificates to
    /// the one that they know. Null without one.
    /// </summary>
    public string? Link { get; init; }

    /// <summary>What stands in the file of the authority.</summary>
    [JsonIgnore]
    public string Bundle => string.Concat(Trusted.Select(t => t.Pem));

    /// <summary>Whether no further step is needed.</summary>
    [JsonIgnore]
    public bool IsSettled => Trusted[0].Id == Wanted.Id && (KeepsFormer || Trusted.Count == 1);

    /// <summary>The state in which nothing is going on.</summary>
    public static AuthorityTrust Of(IReadOnlyList<TrustedAuthority> trusted) => new()
    {
        Trusted = trusted,
        Wanted = trusted[0],
        KeepsFormer = true,
        Accepted = [.. trusted.Select(t => t.Id)],
        Issued = [.. trusted.Select(t => t.Id)],
    };
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(AuthorityPlan))]
internal sealed partial class AuthorityPlanJson : JsonSerializerContext;
