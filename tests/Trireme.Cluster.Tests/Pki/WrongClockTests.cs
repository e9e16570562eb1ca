using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision.Certificates;
using Trireme.Primitives;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Pki;

public sealed class WrongClockTests : IDisposable
{
    private static readonly DateTimeOffset s_start = new(2026, 6, 1, 0, 0, 0, TimeSpan.Zero);
    private static readonly MachineConfig s_config = new()
    {
        Name = "server-1",
        AdvertiseAddress = IPAddress.Parse("10.0.0.1"),
    };

    private readonly TempDirectory _folder = new();

    private MachineDirectory Machine => new(_folder.Path);

    [Theory]
    [InlineData(MachineRole.Server, -240, CertificateHealth.NotYetValid)]
    [InlineData(MachineRole.Witness, -240, CertificateHealth.NotYetValid)]
    [InlineData(MachineRole.Worker, -240, CertificateHealth.NotYetValid)]
    [InlineData(MachineRole.Server, 4000, CertificateHealth.Expired)]
    public async Task A_clock_outside_the_validity_of_the_ca_is_named_and_replaces_nothing(
        MachineRole role,
        int day,
        CertificateHealth health
    )
    {
        RenewOn(0);
        var before = Files();
        var now = s_start.AddDays(day);
        var renewal = new CertificateRenewal(
            Machine,
            s_config with
            {
                Role = role,
            },
            new FakeTimeProvider(now),
            NullLogger.Instance
        );

        var error = await Assert.ThrowsAsync<ConfigurationException>(() =>
            renewal.RunAsync(TestContext.Current.CancellationToken)
        );

        Assert.Contains("set the clock", error.Message);
        Assert.Contains("set the clock", ClockCheck.Problem(Machine, now));
        Assert.Null(ClockCheck.Problem(Machine, s_start));
        Assert.Equal(before, Files());
        AssertHealthOn(day, health);

        List<string> Files() =>
            [
                .. Directory
                    .GetFiles(Machine.Pki, "*", SearchOption.AllDirectories)
                    .Order(StringComparer.Ordinal)
                    .Select(File.ReadAllText),
            ];
    }

    [Theory]
    [InlineData(100)]
    [InlineData(1300)]
    [InlineData(2500)]
    public void Certificates_renewed_by_a_wrong_clock_are_still_valid_for_peers(int wrongDay)
    {
        const int Today = 1000;
        RenewOn(0);
        RenewOn(Today - 10, anew: true);

        Assert.NotEmpty(RenewOn(wrongDay));

        Assert.Empty(RenewOn(wrongDay));
        AssertHealthOn(wrongDay, CertificateHealth.Ok);
        AssertHealthOn(Today, CertificateHealth.Ok);
    }

    [Fact]
    public void Regular_renewals_do_not_add_up_to_an_ever_longer_validity()
    {
        for (var day = 0; day <= 1000; day += 250)
        {
            RenewOn(day);
        }

        var leaves = CertificateInventory.Read(Machine, s_config, s_start).Entries.Where(e => !e.Authority);
        Assert.All(leaves, e => Assert.Equal(250 + 365, (e.Ends - e.Begins)!.Value.Days));
    }

    public void Dispose() => _folder.Dispose();

    private void AssertHealthOn(int day, CertificateHealth health) =>
        Assert.All(CertificateInventory.Read(Machine, s_config, s_start.AddDays(day)).Entries, e =>
            Assert.Equal(health, e.State)
        );

    private IReadOnlyList<string> RenewOn(int day, bool anew = false)
    {
        var pki = new PkiDirectory(Machine.Pki, new FakeTimeProvider(s_start.AddDays(day)), NullLogger.Instance);
        pki.EnsureAuthorities();
        return pki.EnsureLeaves(ServerCertificates.Of(s_config), anew);
    }
}
