using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Cluster.Pki;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Pki;

public sealed class CertificateFactsTests
{
    [Theory]
    [InlineData(1, false)]
    [InlineData(21, false)]
    [InlineData(23, true)]
    public void A_certificate_of_one_day_is_overdue_only_near_its_end(int hours, bool isOverdue)
    {
        var begins = DateTimeOffset.UnixEpoch;
        var entry = new CertificateEntry("kubelet-client", "", "", begins, begins.AddDays(1), false, "", CertificateHealth.Ok);
        var annotations = CertificateFacts.Of(new CertificateInventory([entry])).ToAnnotations();
        var node = new Node { Metadata = new ObjectMeta { Name = "worker", Annotations = annotations.ToDictionary(s => s.Key, s => s.Value!) } };

        Assert.Equal(isOverdue, CertificateFacts.Warnings([node], begins.AddHours(hours)).Any());
    }

    [Fact]
    public void A_machine_says_when_its_certificates_end_and_status_names_those_that_nobody_renewed()
    {
        using var temporary = new TempDirectory();
        var directory = new MachineDirectory(temporary.Path);
        var config = new MachineConfig { Name = "server-1", AdvertiseAddress = IPAddress.Parse("10.0.0.1") };
        var time = new FakeTimeProvider(new DateTimeOffset(2026, 6, 1, 0, 0, 0, TimeSpan.Zero));
        var pki = new PkiDirectory(directory.Pki, time, NullLogger.Instance);
        pki.EnsureAuthorities();
        pki.EnsureLeaves(ServerCertificates.Of(config));

        var young = CertificateInventory.Read(directory, config, time.GetUtcNow());
        Assert.All(young.Entries, e => Assert.Equal(CertificateHealth.Ok, e.State));
        Assert.Equal(3 + ServerCertificates.Of(config).Count, young.Entries.Count);
        Assert.Empty(Warnings("server-1"));

        time.Advance(TimeSpan.FromDays(336));
        Assert.Equal("on server-1, server-2 a certificate expires on 2027-06-01 and is overdue for renewal: run 'trireme certs check' and 'trireme certs renew' on that machine",
            Warnings("server-2", "server-1").Single());

        time.Advance(TimeSpan.FromDays(9 * 365));
        pki.EnsureLeaves(ServerCertificates.Of(config));
        Assert.Contains("a CA certificate expires on 2036-05-29", Warnings("server-1")[^1]);

        File.WriteAllText(pki.PathOf("scheduler.crt"), "nothing");
        Assert.Equal(CertificateHealth.Damaged, CertificateInventory.Read(directory, config, time.GetUtcNow()).Entries.Single(e => e.Name == "scheduler").State);

        List<string> Warnings(params string[] names)
        {
            var said = CertificateFacts.Of(CertificateInventory.Read(directory, config, time.GetUtcNow())).ToAnnotations();
            var nodes = names.Select(n => new Node { Metadata = new ObjectMeta { Name = n, Annotations = said.ToDictionary(s => s.Key, s => s.Value!) } });
            return [.. CertificateFacts.Warnings(nodes.Append(new Node { Metadata = new ObjectMeta { Name = "silent" } }), time.GetUtcNow())];
        }
    }
}
