namespace Trireme.Cluster.Daemons;

/// <summary>The defaults of Ceph's daemons on this machine. <c>ceph config set</c> overrides each of them.</summary>
internal static class CephTuning
{
    public const long LeastOsdMemory = 896L << 20;

    private const long LeastMdsCache = 128L << 20;

    // Unlike in ceph.conf, an unknown option is an error here: each must exist in all supported releases.
    private static readonly string[] s_common =
    [
        "mon_data_avail_warn=10",
        "mon_data_avail_crit=1",
        // A new monitor leader is elected by the time that the OSDs of the same machine are reported down.
        "mon_lease=2",
        "mon_lease_renew_interval_factor=0.3",
        "mon_lease_ack_timeout_factor=1.5",
        "mon_accept_timeout_factor=1.5",
        "mon_election_timeout=1.5",
        "mon_tick_interval=1",
        "mon_clock_drift_allowed=0.3",
        // A skew counts as degraded, and would otherwise begin and end up to five minutes late.
        "mon_timecheck_interval=30",
        "paxos_propose_interval=0.2",
        "osd_heartbeat_interval=1",
        "osd_heartbeat_grace=5",
        "mon_warn_on_slow_ping_time=1000",
        "osd_mon_report_interval=1",
        "mon_osd_adjust_heartbeat_grace=false",
        "mon_mgr_beacon_grace=10",
        "mgr_stats_period=2",
        "mds_beacon_interval=1",
        "mds_beacon_grace=5",
        "mds_tick_interval=1",
        "osd_op_complaint_time=10",
        "osd_client_message_size_cap=134217728",
        // This replaces mds_beacon_grace while a monitor is down, and every MDS shares its machine with one.
        "mds_beacon_mon_down_grace=8",
    ];

    /// <summary>A 64th of the disk, within a share of a quarter of the machine's memory, and up to Ceph's default.</summary>
    public static long OsdMemory(long machineBytes, int osdCount, long diskBytes) =>
        Math.Clamp(Math.Min(machineBytes / 4 / Math.Max(osdCount, 1), diskBytes / 64), LeastOsdMemory, 4L << 30);

    public static long MdsCache(long machineBytes) => Math.Clamp(machineBytes >> 26 << 20, LeastMdsCache, 1L << 30);

    /// <summary>Flags for the next start of a daemon.</summary>
    public static IEnumerable<string> Arguments(CephDaemon daemon, CephDirectory directory, long machineBytes)
    {
        var osdCount = CephDaemon.Enabled(directory).Count(other => other.Type == CephDaemon.Osd);
        string[] own = daemon.Type switch
        {
            CephDaemon.Monitor => ["mon_memory_autotune=false", "rocksdb_cache_size=33554432"],
            CephDaemon.Osd => [$"osd_memory_target={OsdMemory(machineBytes, osdCount, DiskBytes(daemon, directory))}"],
            CephDaemon.Mds => [$"mds_cache_memory_limit={MdsCache(machineBytes)}"],
            _ => [],
        };
        return s_common.Concat(own).Select(option => $"--default-{option}");
    }

    private static long DiskBytes(CephDaemon daemon, CephDirectory directory)
    {
        try
        {
            var disk = new FileInfo(Path.Combine(daemon.DataIn(directory), "block")).LinkTarget;
            return disk is null ? 0 : BlockDevice.Find(disk)?.SizeBytes ?? new FileInfo(disk).Length;
        }
        catch (IOException)
        {
            // The daemon reports a missing disk itself.
            return 0;
        }
    }
}
