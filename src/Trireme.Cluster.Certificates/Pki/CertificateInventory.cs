using System.Collections.Concurrent;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Serialization;
using Trireme.Component.Certificates;
using Trireme.Primitives;

namespace Trireme.Cluster.Pki;

/// <summary>How long a certificate lasts, for people and scripts.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<CertificateHealth>))]
public enum CertificateHealth
{
    /// <summary>Its end is far.</summary>
    [JsonStringEnumMemberName("ok")]
    Ok,

    /// <summary>It should have been renewed by now (<see cref="CertificateEntry.LeafAlarm"/>, <see cref="CertificateEntry.AuthorityAlarm"/>).</summary>
    [JsonStringEnumMemberName("soon")]
    EndsSoon,

    /// <summary>Nobody accepts it any more.</summary>
    [JsonStringEnumMemberName("expired")]
    Expired,

    /// <summary>It is not there, or cannot be read.</summary>
    [JsonStringEnumMemberName("damaged")]
    Damaged,

    /// <summary>By this machine's clock, its validity has not begun.</summary>
    [JsonStringEnumMemberName("notYetValid")]
    NotYetValid,
}

/// <summary>A certificate or an authority on a machine's disk. Part of the JSON of <c>trireme certs check -o json</c>; fields are only ever added.</summary>
/// <param name="Name">Path below <c>pki/</c> without ending.</param>
/// <param name="Purpose">What it is for.</param>
/// <param name="Issuer">Name of the authority that signed it; empty when it cannot be read.</param>
/// <param name="Begins">From when on it is valid.</param>
/// <param name="Ends">Until when.</param>
/// <param name="Authority">Whether it signs others.</param>
/// <param name="Renewal">Who renews it.</param>
/// <param name="State">How long it lasts.</param>
public sealed record CertificateEntry(
    string Name, string Purpose, string Issuer, DateTimeOffset? Begins, DateTimeOffset? Ends, bool Authority, string Renewal, CertificateHealth State)
{
    /// <summary>Certificates live for a year and are renewed when a third of that is left: whoever has less than this has failed for months.</summary>
    public static readonly TimeSpan LeafAlarm = TimeSpan.FromDays(30);

    /// <summary>Nobody replaces an authority by himself, and kubeconfigs in the field have to follow: that needs its time.</summary>
    public static readonly TimeSpan AuthorityAlarm = TimeSpan.FromDays(365);

    /// <summary>Whether it is renewed automatically, and the time for that has come.</summary>
    public bool IsDue(DateTimeOffset now) =>
        !Authority && Begins is { } begins && Ends is { } ends && CertificateInspection.IsExpiring(begins, ends, now);

    /// <summary>What an end means now.</summary>
    /// <param name="ends">The end.</param>
    /// <param name="authority">Whether it is a CA's.</param>
    /// <param name="now">The time by which it is judged.</param>
    /// <param name="overdue">From when on to warn, if the lifetime is known.</param>
    public static CertificateHealth Judge(DateTimeOffset ends, bool authority, DateTimeOffset now, DateTimeOffset? overdue = null) =>
        ends <= now ? CertificateHealth.Expired : now > (overdue ?? ends - (authority ? AuthorityAlarm : LeafAlarm)) ? CertificateHealth.EndsSoon : CertificateHealth.Ok;

    /// <summary>When a certificate should long have been renewed. One that lives for less than a year is overdue in its last twelfth.</summary>
    internal static DateTimeOffset? OverdueAt(DateTimeOffset? begins, DateTimeOffset? ends) => ends - ((ends - begins) / 12 is { } part && part < LeafAlarm ? part : LeafAlarm);
}

/// <summary>All certificates of a machine.</summary>
/// <param name="Entries">Authorities first.</param>
public sealed record CertificateInventory(IReadOnlyList<CertificateEntry> Entries)
{
    private static readonly Dictionary<string, string> s_purposes = new()
    {
        [PkiDirectory.ClusterCa] = "API, kubelets and all clients",
        [PkiDirectory.EtcdCa] = "etcd",
        [PkiDirectory.FrontProxyCa] = "front proxy",
        [ServerCertificates.ApiServer] = "API server",
        [ServerCertificates.ApiServerKubeletClient] = "API server to kubelets",
        [ServerCertificates.ApiServerEtcdClient] = "API server to etcd",
        [ServerCertificates.FrontProxyClient] = "API server to extension servers and peers",
        [ServerCertificates.EtcdServer] = "etcd member",
        [ServerCertificates.EtcdPeer] = "etcd peer",
        [ServerCertificates.EtcdHealthcheckClient] = "supervisor to etcd",
        [ServerCertificates.Kubelet] = "kubelet",
        [ServerCertificates.KubeletClient] = "kubelet to API",
        [ServerCertificates.ControllerManager] = "controller manager to API",
        [ServerCertificates.Scheduler] = "scheduler to API",
        [ServerCertificates.Proxy] = "proxy to API",
        [ServerCertificates.Ingress] = "ingress to API",
        [ServerCertificates.Admin] = "admin.conf",
        [ServerCertificates.Supervisor] = "supervisor to API servers",
    };

    // Several loops read the inventory each minute, and OpenSSL takes far longer to parse a file than it takes to read it.
    private static readonly ConcurrentDictionary<string, (string Pem, Validity[] Certificates)> s_parsed = new();

    /// <summary>When the first certificate ends that is no authority; null when none can be read.</summary>
    public DateTimeOffset? LeavesEnd => Entries.Where(e => !e.Authority).Min(e => e.Ends);

    /// <summary>When the first of those is overdue for renewal; null when none can be read.</summary>
    public DateTimeOffset? LeavesOverdue => Entries.Where(e => !e.Authority).Min(e => CertificateEntry.OverdueAt(e.Begins, e.Ends));

    /// <summary>When the first authority ends; null when none can be read.</summary>
    /// <remarks>One that is only trusted, because it is on its way in or out, may end.</remarks>
    public DateTimeOffset? AuthoritiesEnd => Entries.Where(e => e.Authority).DistinctBy(e => e.Name).Min(e => e.Ends);

    /// <summary>Reads what a machine of this configuration has.</summary>
    public static CertificateInventory Read(MachineDirectory directory, MachineConfig config, DateTimeOffset now)
    {
        var leaves = config.SignsItself ? ServerCertificates.Of(config) : ServerCertificates.KubeletOf(config.CertificateNames());
        string[] authorities = [PkiDirectory.ClusterCa, PkiDirectory.EtcdCa, PkiDirectory.FrontProxyCa];
        return new CertificateInventory(
        [
            .. authorities.Where(a => File.Exists(Path.Combine(directory.Pki, a + ".crt"))).SelectMany(a => Authority(directory, a, now)),
            .. leaves.Select(l => Entry(l.Name, Load(directory, l.Name)?[0], authority: false, config.SignsItself ? "automatic" : "automatic, signed by the cluster", now)),
        ]);
    }

    private static IEnumerable<CertificateEntry> Authority(MachineDirectory directory, string name, DateTimeOffset now) => Load(directory, name) is { } bundle
        ? bundle.Select((c, i) => Entry(name, c, authority: true, i == 0 ? "trireme certs rotate-ca" : "none (trusted only)", now))
        : [Entry(name, null, authority: true, "trireme certs rotate-ca", now)];

    private static CertificateEntry Entry(string name, Validity? certificate, bool authority, string renewal, DateTimeOffset now)
    {
        var purpose = s_purposes[name];
        if (certificate is null)
        {
            return new CertificateEntry(name, purpose, "", null, null, authority, renewal, CertificateHealth.Damaged);
        }

        var (issuer, begins, ends) = certificate;
        var state = CertificateEntry.Judge(ends, authority, now, authority ? null : CertificateEntry.OverdueAt(begins, ends));
        return new CertificateEntry(name, purpose, issuer, begins, ends, authority, renewal, now < begins ? CertificateHealth.NotYetValid : state);
    }

    private static Validity[]? Load(MachineDirectory directory, string name)
    {
        var file = Path.Combine(directory.Pki, name + ".crt");
        try
        {
            var pem = File.ReadAllText(file);
            if (!s_parsed.TryGetValue(file, out var known) || known.Pem != pem)
            {
                known = s_parsed[file] = (pem, [.. PemCertificates.Read(file, pem).Select(Validity.Of)]);
            }

            return known.Certificates;
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            return null;
        }
    }

    private sealed record Validity(string Issuer, DateTimeOffset Begins, DateTimeOffset Ends)
    {
        public static Validity Of(X509Certificate2 certificate) => new(
            CertificateSubject.TryRead(certificate.IssuerName, out var subject, out _) ? subject.CommonName : certificate.Issuer,
            new DateTimeOffset(certificate.NotBefore).ToUniversalTime(),
            new DateTimeOffset(certificate.NotAfter).ToUniversalTime());
    }
}
