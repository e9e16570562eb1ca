using System.Net;
using System.Net.Sockets;
using Trireme.Api;

namespace Trireme.Cluster.Daemons;

/// <summary>Renders a machine's <c>ceph.conf</c>, which wins over <c>ceph config set</c>.</summary>
/// <remarks>What an operator may change belongs in <see cref="CephTuning"/>.</remarks>
internal static class CephConfig
{
    /// <summary>The ports of all daemons but monitors.</summary>
    public const int FirstPort = 6800;
    public const int LastPort = 7300;

    /// <summary>Where a witness settles splits, within the range that firewalls already pass for Ceph.</summary>
    public const int WitnessPort = LastPort - 2;

    /// <summary>The source ports of probes between two sides. Ephemeral ports and the ingress proxy's are lower.</summary>
    public const int FirstProbePort = 65400;
    public const int LastProbePort = 65527;

    /// <summary>The key in the metadata of each CephFS session that a manager opens.</summary>
    public const string ManagerMark = "trireme_manager";

    private const string Fixed = """
        auth_allow_insecure_global_id_reclaim = false
        ms_bind_msgr1 = false
        osd_pool_default_size = 3
        osd_pool_default_min_size = 2
        osd_crush_update_on_start = false
        mon_osd_down_out_subtree_limit = root
        mon_osd_blocklist_default_expire = 315360000

        # Clients need these before they reach a monitor.
        mon_client_ping_interval = 1
        mon_client_ping_timeout = 3
        mon_client_hunt_interval = 1
        mon_client_hunt_interval_max_multiple = 3
        ms_max_backoff = 2
        osd_fast_shutdown_notify_mon = true

        # This test must finish within mon_lease, which a busy machine cannot do.
        mon_osd_crush_smoke_test = false

        # A manager loads even the modules that are off, at about 10 MB each.
        mgr_disabled_modules = alerts cephadm dashboard diskprediction_local influx insights iostat k8sevents \
        localpool mds_autoscaler mirroring nfs osd_perf_query osd_support restful rgw rook selftest smb \
        snap_schedule stats telegraf test_orchestrator zabbix
        mgr_initial_modules =

        # The supervisor keeps and rotates standard error.
        log_to_file = false
        mon_cluster_log_to_file = false
        mon_cluster_log_to_stderr = false
        debug_rocksdb = 1/1
        """;

    /// <summary>A monitor's address, in the form that Ceph's options and tools take.</summary>
    public static string MonitorAddress(string address) =>
        $"[v2:{new IPEndPoint(IPAddress.Parse(address), Ports.CephMonitor)}]";

    public static string Render(CephDirectory directory, CephCluster cluster, IPAddress address)
    {
        var isIPv6 = address.AddressFamily == AddressFamily.InterNetworkV6;
        return $"""
            # Written by Trireme, which undoes changes. Set other options with 'ceph config set'.
            [global]
            fsid = {cluster.Fsid}
            mon_host = {string.Join(',', cluster.Monitors.Select(m => MonitorAddress(m.Address)))}
            ms_bind_ipv4 = {(isIPv6 ? "false" : "true")}
            ms_bind_ipv6 = {(isIPv6 ? "true" : "false")}
            run_dir = {directory.Machine.Run}
            crash_dir = {directory.Root}/crash
            {Fixed}

            [client]
            keyring = {directory.ClientKeyring}
            admin_socket =
            objecter_timeout = 1
            objecter_tick_interval = 1

            [{CephDirectory.AdminEntity}]
            keyring = {directory.AdminKeyring}

            [mon]
            mon_data = {directory.DataOf(CephDaemon.Monitor, "$id")}
            keyring = {directory.MonitorKeyring}
            admin_socket = {directory.MonitorSocket}

            [mgr]
            mgr_data = {directory.DataOf(CephDaemon.Manager, "$id")}
            keyring = $mgr_data/keyring
            admin_socket = $run_dir/ceph-mgr.asok
            client_metadata = {ManagerMark}=true

            [mds]
            mds_data = {directory.DataOf(CephDaemon.Mds, "$id")}
            keyring = $mds_data/keyring
            admin_socket = {directory.MdsSocket}

            # Some releases never evict a dead client once an OSD has lagged, and each failover then waits for it.
            defer_client_eviction_on_laggy_osds = false

            [osd]
            osd_data = {directory.DataOf(CephDaemon.Osd, "$id")}
            keyring = $osd_data/keyring

            # Debian 13 looks for the RBD classes in a path relative to the root.
            chdir = /

            """;
    }
}
