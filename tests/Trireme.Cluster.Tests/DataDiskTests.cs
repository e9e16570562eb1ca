using System.Net;
using Trireme.Cluster.Diagnostics;
using Trireme.Cluster.Tests.Diagnostics;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests;

public sealed class DataDiskTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(MachineRole.Server, null, 100)]
    [InlineData(MachineRole.Worker, "25%", 250)]
    [InlineData(MachineRole.Server, "300Mi", 300)]
    [InlineData(MachineRole.Witness, "300Mi", 0)]
    public void The_threshold_is_the_kubelets(MachineRole role, string? setting, long mebibytes)
    {
        using var disk = new SmallDisk("1000m");
        var config = ServedMachine.Server with { Role = role, EvictionDisk = setting };

        Assert.Equal(new(1000 << 20, 1000 << 20, mebibytes << 20), DataDisk.Of(new(disk.Path), config));
    }

    [Fact]
    public void Another_disk_evicts_no_pod()
    {
        using var machine = new TempDirectory();
        using var disk = new SmallDisk("1000m");

        Assert.Equal(0, DataDisk.Of(new(machine.Path), ServedMachine.Server, disk.Path).EvictionBytes);
    }

    [Theory]
    [InlineData(MachineRole.Server)]
    [InlineData(MachineRole.Witness)]
    public async Task A_server_learns_the_disk_of_another_etcd_member(MachineRole role)
    {
        await using var machine = new ServedMachine(ServedMachine.Server with { Role = role });
        using var client = await machine.ServeAsync();
        var other = ServedMachine.Server with { AdvertiseAddress = IPAddress.Parse("127.0.0.2") };
        var disks = new MemberDisks(new("/unused"), () => other, client);
        var member = new Uri("https://127.0.0.1:2379");
        Assert.Null(await disks.ReadAsync(member, Token));

        using var disk = new SmallDisk("50m");
        Directory.CreateSymbolicLink(machine.Data.Etcd, disk.Path);

        Assert.Equal(new(50 << 20, 50 << 20, 0), await disks.ReadAsync(member, Token));
    }
}
