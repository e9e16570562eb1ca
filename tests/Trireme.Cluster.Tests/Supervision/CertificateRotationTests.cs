using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision.Certificates;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Supervision;

public sealed class CertificateRotationTests
{
    [Fact]
    public async Task What_ended_while_the_machine_was_off_is_renewed_before_anything_else_happens()
    {
        using var temporary = new TempDirectory();
        var directory = new MachineDirectory(temporary.Path);
        var config = new MachineConfig { Name = "server-1", AdvertiseAddress = IPAddress.Parse("10.0.0.1") };
        var time = new FakeTimeProvider(new DateTimeOffset(2026, 6, 1, 0, 0, 0, TimeSpan.Zero));
        var pki = new PkiDirectory(directory.Pki, time, NullLogger.Instance);
        pki.EnsureAuthorities();
        pki.EnsureLeaves(ServerCertificates.For(config.CertificateNames()));
        time.Advance(TimeSpan.FromDays(400));
        using var stop = new CancellationTokenSource();

        var run = new CertificateRotation(directory, () => config, time, NullLogger.Instance).RunAsync(stop.Token);

        using (var certificate = PemKeyPair.TryLoad(pki.PathOf("apiserver"))!.ToCertificate())
        {
            Assert.True(certificate.NotAfter.ToUniversalTime() > time.GetUtcNow().UtcDateTime.AddDays(300));
        }

        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => run);
    }

    [Fact]
    public async Task A_certificate_of_minutes_is_renewed_before_it_ends()
    {
        using var temporary = new TempDirectory();
        var directory = new MachineDirectory(temporary.Path);
        var config = new MachineConfig { Name = "server-1", AdvertiseAddress = IPAddress.Parse("10.0.0.1") };
        var time = new FakeTimeProvider(new DateTimeOffset(2026, 6, 1, 0, 0, 0, TimeSpan.Zero));
        var pki = new PkiDirectory(directory.Pki, time, NullLogger.Instance);
        pki.EnsureAuthorities();
        pki.EnsureLeaves([.. ServerCertificates.Of(config).Select(leaf => leaf with { Spec = leaf.Spec with { Lifetime = TimeSpan.FromMinutes(10) } })]);
        var end = CertificateInventory.Read(directory, config, time.GetUtcNow()).LeavesEnd;
        using var stop = new CancellationTokenSource();
        var run = new CertificateRotation(directory, () => config, time, NullLogger.Instance).RunAsync(stop.Token);

        time.Advance(TimeSpan.FromMinutes(9));

        await Eventually.HoldsAsync(() => CertificateInventory.Read(directory, config, time.GetUtcNow()).LeavesEnd > end, "they are renewed");
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => run);
    }

    [Theory]
    [InlineData("apiserver.key")]
    [InlineData("etcd/peer.key")]
    [InlineData("../scheduler.conf")]
    public async Task A_file_that_is_damaged_at_rest_is_replaced_in_the_next_minute(string name)
    {
        using var temporary = new TempDirectory();
        var directory = new MachineDirectory(temporary.Path);
        var config = new MachineConfig { Name = "server-1", AdvertiseAddress = IPAddress.Parse("10.0.0.1") };
        var time = new FakeTimeProvider(new DateTimeOffset(2026, 6, 1, 0, 0, 0, TimeSpan.Zero));
        new PkiDirectory(directory.Pki, time, NullLogger.Instance).EnsureAuthorities();
        await new CertificateRenewal(directory, config, time, NullLogger.Instance).RunAsync(TestContext.Current.CancellationToken);
        using var stop = new CancellationTokenSource();
        var run = new CertificateRotation(directory, () => config, time, NullLogger.Instance).RunAsync(stop.Token);
        var file = Path.Combine(directory.Pki, name);

        await File.WriteAllTextAsync(file, "", stop.Token);
        time.Advance(TimeSpan.FromMinutes(1));

        await Eventually.HoldsAsync(() => new FileInfo(file).Length > 0, "it is replaced");
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => run);
    }

    [Fact]
    public async Task A_worker_writes_kubeconfigs_anew_that_a_power_cut_has_left_empty()
    {
        using var temporary = new TempDirectory();
        var directory = new MachineDirectory(temporary.Path);
        var config = new MachineConfig { Name = "worker-1", Role = MachineRole.Worker, AdvertiseAddress = IPAddress.Parse("10.0.0.1") };
        string[] files = [directory.KubeletKubeconfig, directory.ProxyKubeconfig];
        ComponentKubeconfigs.Write(directory, config);
        var before = files.Select(File.ReadAllText).ToList();
        Array.ForEach(files, file => File.WriteAllText(file, ""));

        await new CertificateRenewal(directory, config, new FakeTimeProvider(), NullLogger.Instance).RunAsync(TestContext.Current.CancellationToken);

        Assert.Equal(before, files.Select(File.ReadAllText));
    }
}
