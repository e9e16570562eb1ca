using Trireme.Audit.Machines;
using Trireme.TestKit;

namespace Trireme.Audit.Tests;

public sealed class MachineSurveyTests
{
    [Fact]
    public async Task A_machine_of_kubeadm_shows_its_clock_its_ways_and_its_disks()
    {
        using var root = new TempDirectory();
        Write("etc/chrony/chrony.conf", "# pool example.org\nserver 192.0.2.123 iburst");
        Write("etc/kubernetes/kubelet.conf", "clusters:\n- cluster:\n    server: https://192.0.2.1:6443");
        Write("etc/kubernetes/pki/broken.crt", "no certificate");
        Write("etc/keepalived/keepalived.conf", "vrrp_instance a {\n  ! track_script { api }\n  virtual_ipaddress {\n    192.0.2.100/24\n  }\n}");
        Write("proc/self/mountinfo", "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n2 1 0:50 / /backup rw shared:2 - nfs4 nas:/b rw");
        var survey = new MachineSurvey(TimeProvider.System, root.Path);
        var facts = MachineFacts.Parse((await survey.ReadAsync(null, CancellationToken.None)).ToJson())!;

        Assert.Equal(["192.0.2.123"], facts.TimeSources!);
        Assert.Equal("https://192.0.2.1:6443", facts.KubeletServer);
        Assert.Equal([new VirtualAddress("192.0.2.100", FollowsHealth: false)], facts.VirtualAddresses!);
        Assert.Equal((true, false), (survey.AreOnOneDevice("/data/etcd", "/backups"), survey.AreOnOneDevice("/data/etcd", "/backup/a")));

        void Write(string file, string text) => File.WriteAllText(Path.Combine(Directory.CreateDirectory(Path.GetDirectoryName(root[file])!).FullName, Path.GetFileName(file)), text);
    }

    [Theory]
    [InlineData(995, false)]
    [InlineData(950, true)]
    public void A_member_is_strained_when_more_than_a_hundredth_of_its_writes_are_slow(int quick, bool isStrained)
    {
        var vitals = MachineSurvey.VitalsOf(new MetricsText($$"""
            etcd_disk_wal_fsync_duration_seconds_bucket{le="0.128"} 900
            etcd_disk_wal_fsync_duration_seconds_bucket{le="0.256"} {{quick}}
            etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} 1000
            etcd_disk_wal_fsync_duration_seconds_count 1000
            etcd_mvcc_db_total_size_in_bytes 1.8e+09
            etcd_mvcc_db_total_size_in_use_in_bytes 4e+08
            etcd_server_quota_backend_bytes 2.147483648e+09
            """), DateTimeOffset.UnixEpoch);

        Assert.Equal((isStrained, 80, 70), (vitals.Strain is not null, vitals.QuotaPercent, vitals.FreePercent));
    }

    [Theory]
    [InlineData("[")]
    [InlineData("""{"members":[null]}""")]
    [InlineData("""{"members":[{"machine":null,"isHealthy":true}]}""")]
    public void Nonsense_at_a_node_is_as_if_it_had_said_nothing(string annotation) => Assert.Null(MachineFacts.Parse(annotation));
}
