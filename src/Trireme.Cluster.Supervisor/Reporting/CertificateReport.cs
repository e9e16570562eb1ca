using System.Text.Json.Serialization;
using Trireme.Cluster.Pki;

namespace Trireme.Cluster.Reporting;

/// <summary>The JSON of <c>trireme certs check -o json</c>; fields are only ever added.</summary>
public sealed record CertificateReport
{
    /// <summary>Name of this machine.</summary>
    public required string Machine { get; init; }

    /// <summary>Whatever it has on its disk.</summary>
    public required IReadOnlyList<CertificateEntry> Certificates { get; init; }

    /// <summary>What the cluster's machines say of theirs; empty when the API does not answer.</summary>
    public IReadOnlyList<MachineCertificates> Machines { get; init; } = [];

    /// <summary>Why this machine's clock cannot be right (<see cref="ClockCheck"/>); null if it can.</summary>
    public string? ClockProblem { get; init; }
}

/// <param name="Name">Name of the machine.</param>
/// <param name="CertificatesEnd">When the first of its certificates ends; null when it has not said.</param>
/// <param name="AuthoritiesEnd">When the first authority ends that it uses; null when it has not said.</param>
public sealed record MachineCertificates(string Name, DateTimeOffset? CertificatesEnd, DateTimeOffset? AuthoritiesEnd)
{
    /// <summary>When the first of its certificates is overdue for renewal; null when it has not said.</summary>
    public DateTimeOffset? CertificatesOverdue { get; init; }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(CertificateReport))]
public sealed partial class CertificateReportJson : JsonSerializerContext;
