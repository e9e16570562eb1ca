using System.Globalization;
using Trireme.Cluster.Reboots;
using Trireme.Cluster.Supervision.HostSystem;
using Trireme.Cluster.Turns;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Turns;

public sealed class RebootRulesTests
{
    private const string ChildOfInit = "Pid:\t7\nPPid:\t1\n";

    // 3 January 2026 is a Saturday.
    [Theory]
    [InlineData("02:00-04:00", "2026-01-03T02:00Z", 3)]
    [InlineData("2:00-4:00 UTC", "2026-01-03T04:00Z", null)]
    [InlineData("Sat 22:00-04:00", "2026-01-04T03:59Z", 3)]
    [InlineData("Sat 22:00-04:00", "2026-01-03T03:00Z", null)]
    [InlineData("fri-mon 00:00-24:00", "2026-01-05T23:59Z", 5)]
    [InlineData("Friday-Monday, Wed 00:00-24:00", "2026-01-06T00:00Z", null)]
    [InlineData("Sun 00:00-01:00 Europe/Berlin", "2026-01-03T23:30Z", 4)]
    [InlineData("Sun 00:00-01:00 Europe/Berlin", "2026-07-04T23:30Z", null)]
    [InlineData("00:00-24:00 Nowhere/Town", "2026-01-03T12:00Z", null)]
    public void A_window_belongs_to_the_local_day_on_which_it_opens(string window, string now, int? day) =>
        Assert.Equal(
            day,
            RebootWindow.Parse(window).OpenedOn(DateTimeOffset.Parse(now, CultureInfo.InvariantCulture))?.Day
        );

    [Theory]
    [InlineData("Sat")]
    [InlineData("2-4")]
    [InlineData("02:00-02:00")]
    [InlineData("22:00-25:00")]
    [InlineData("S 02:00-04:00")]
    [InlineData("Sat,,Sun 02:00-04:00")]
    [InlineData("02:00-04:00 ../zone")]
    public void A_malformed_window_is_rejected(string window) =>
        Assert.Throws<FormatException>(() => RebootWindow.Parse(window));

    [Theory]
    [InlineData(null, true, "systemd", ChildOfInit, true)]
    [InlineData(null, false, "systemd", ChildOfInit, false)]
    [InlineData(null, true, "sh", ChildOfInit, false)]
    [InlineData(null, true, "systemd", "PPid:\t12\n", false)]
    [InlineData("", true, "systemd", ChildOfInit, false)]
    public void Only_the_service_of_its_own_systemd_may_reboot(
        string? lab,
        bool isInService,
        string init,
        string status,
        bool mayReboot
    ) => Assert.Equal(mayReboot, MachineReboot.Choose(lab, isInService, init, status) is not null);

    [Fact]
    public void A_lab_machine_never_falls_back_to_the_host()
    {
        using var folder = new TempDirectory();
        var lab = new LabReboot(folder.Path);
        Assert.Null(MachineReboot.Choose(folder["switchboard"], true, "systemd", ChildOfInit));

        lab.Prepare();

        Assert.Equal(
            lab.RequiredFile,
            MachineReboot.Choose(folder["switchboard"], true, "systemd", ChildOfInit)?.RequiredFile
        );
    }

    [Theory]
    [InlineData("\"future\":1", true)]
    [InlineData("\"turns\":[null]", false)]
    [InlineData("\"turns\":null", false)]
    [InlineData("\"timeoutSeconds\":-1", false)]
    [InlineData("\"state\":\"Odd\"", false)]
    public void Nobody_acts_on_a_damaged_record(string field, bool isValid)
    {
        var json = $$"""{"latest": {"id": "1", "kind": "Reboot", "cause": "", {{field}} } }""";

        Assert.Equal(isValid, RolloutRecord.Parse(json).Latest is not null);
    }
}
