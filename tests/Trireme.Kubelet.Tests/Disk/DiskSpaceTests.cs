using Microsoft.Extensions.Time.Testing;
using Trireme.Kubelet.Disk;
using Trireme.Kubelet.Os;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Disk;

public sealed class DiskSpaceTests : IDisposable
{
    private const int Quarter = 256 << 10;

    private readonly TempDirectory _disk = new();
    private readonly FakeTimeProvider _time = new(TimeProvider.System.GetUtcNow());
    private readonly DiskSpace _space;

    public DiskSpaceTests()
    {
        Linux.MountMemory(_disk.Path, "size=1m");
        Directory.CreateDirectory(_disk["scratch/etcd"]);
        File.WriteAllBytes(_disk["scratch/other"], new byte[Quarter]);
        File.WriteAllBytes(_disk["scratch/etcd/db"], new byte[2 * Quarter]);
        _space = new([_disk["scratch/d*"], _disk["absent/*"]], _time);
    }

    public void Dispose()
    {
        Linux.TryUnmount(_disk.Path);
        _disk.Dispose();
    }

    [Fact]
    public void Scratch_files_count_as_free_on_their_own_disk_only()
    {
        Assert.Equal((4 * Quarter, 3 * Quarter), _space.Of(_disk.Path));
        Assert.Equal(0, _space.Of("/proc").Free);
    }

    [Fact]
    public void A_deleted_file_gets_a_moment_to_release_its_blocks()
    {
        using var open = File.OpenHandle(_disk["scratch/etcd/db"]);
        _space.Of(_disk.Path);
        File.Delete(_disk["scratch/etcd/db"]);
        Assert.Equal(3 * Quarter, _space.Of(_disk.Path).Free);

        _time.Advance(TimeSpan.FromSeconds(15));
        Assert.Equal(Quarter, _space.Of(_disk.Path).Free);
    }

    [Fact]
    public void What_a_killed_command_has_left_counts_as_used()
    {
        _time.Advance(TimeSpan.FromMinutes(31));

        Assert.Equal(Quarter, _space.Of(_disk.Path).Free);
    }
}
