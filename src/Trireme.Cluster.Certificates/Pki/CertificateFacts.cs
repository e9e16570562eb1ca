using System.Globalization;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Cluster.Pki;

/// <summary>What a machine tells the cluster of its certificates (<see cref="NodeFacts"/>), and what a person should know of it.</summary>
/// <param name="CertificatesEnd">When the first of its certificates ends; null when it has not said.</param>
/// <param name="AuthoritiesEnd">When the first of the authorities ends by which it signs or trusts.</param>
public sealed record CertificateFacts(DateTimeOffset? CertificatesEnd, DateTimeOffset? AuthoritiesEnd)
{
    private const string Certificates = "trireme.dev/certificates-end";
    private const string Authorities = "trireme.dev/authorities-end";
    private const string Overdue = "trireme.dev/certificates-overdue";

    /// <summary>When the first of its certificates is overdue for renewal; null for a release that does not say.</summary>
    public DateTimeOffset? CertificatesOverdue { get; init; }

    /// <summary>Of what a machine has on its disk.</summary>
    public static CertificateFacts Of(CertificateInventory inventory) => new(inventory.LeavesEnd, inventory.AuthoritiesEnd) { CertificatesOverdue = inventory.LeavesOverdue };

    /// <summary>Reads what a machine has said.</summary>
    public static CertificateFacts Of(Node node) => new(Read(node, Certificates), Read(node, Authorities))
    {
        // After a downgrade the annotation stays behind while the certificates are renewed.
        CertificatesOverdue = Read(node, Overdue) is { } overdue && overdue >= Read(node, Certificates) - CertificateEntry.LeafAlarm ? overdue : null,
    };

    /// <summary>The annotations of its Node.</summary>
    public IReadOnlyDictionary<string, string?> ToAnnotations() =>
        new Dictionary<string, string?> { [Certificates] = Write(CertificatesEnd), [Authorities] = Write(AuthoritiesEnd), [Overdue] = Write(CertificatesOverdue) };

    /// <summary>What a person should do something about; null when all is well.</summary>
    /// <param name="now">The time by which it is judged.</param>
    public string? LeafWarning(DateTimeOffset now) => Judge(CertificatesEnd, authority: false, now, CertificatesOverdue) is { } when
        ? $"a certificate {when} and is overdue for renewal: run 'trireme certs check' and 'trireme certs renew' on that machine" : null;

    /// <inheritdoc cref="LeafWarning"/>
    public string? AuthorityWarning(DateTimeOffset now) => Judge(AuthoritiesEnd, authority: true, now) is { } when
        ? $"a CA certificate {when}: run 'trireme certs rotate-ca' on a server to rotate it without downtime" : null;

    /// <summary>What <c>trireme status</c> says of all machines.</summary>
    internal static IEnumerable<string> Warnings(IEnumerable<Node> nodes, DateTimeOffset now)
    {
        var said = nodes.Select(n => (n.Metadata.Name, Facts: Of(n))).ToList();
        return said.Select(s => (s.Name, Warning: s.Facts.LeafWarning(now))).Concat(said.Select(s => (s.Name, Warning: s.Facts.AuthorityWarning(now))))
            .Where(s => s.Warning is not null)
            .GroupBy(s => s.Warning, s => s.Name)
            .Select(g => $"on {string.Join(", ", g.Order(StringComparer.Ordinal))} {g.Key}");
    }

    private static string? Judge(DateTimeOffset? end, bool authority, DateTimeOffset now, DateTimeOffset? overdue = null) =>
        end is { } at && CertificateEntry.Judge(at, authority, now, overdue) is var health && health != CertificateHealth.Ok
        ? string.Create(CultureInfo.InvariantCulture, $"{(health == CertificateHealth.Expired ? "expired on" : "expires on")} {at:yyyy-MM-dd}") : null;

    private static DateTimeOffset? Read(Node node, string name) =>
        DateTimeOffset.TryParse(node.Metadata.Annotations?.GetValueOrDefault(name), CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var end) ? end : null;

    private static string? Write(DateTimeOffset? end) => end?.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture);
}
