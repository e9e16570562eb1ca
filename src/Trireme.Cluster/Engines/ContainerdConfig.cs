using Trireme.Api;
using Trireme.Cluster.Images;
using Trireme.Cluster.Registries;

namespace Trireme.Cluster.Engines;

/// <summary>containerd's configuration file, in the format that its version reads without complaint.</summary>
public static class ContainerdConfig
{
    // Reads version 3 of the format, in which the parts of CRI are plugins of their own.
    private static readonly Version s_second = new(2, 0);

    // Takes several directories of CNI plugins, and calls the single one deprecated.
    private static readonly Version s_directories = new(2, 1);

    /// <summary>Writes the file for the containerd that the machine uses, unless it is there, and the files of the registries.</summary>
    /// <exception cref="Primitives.ConfigurationException">The registry settings are invalid.</exception>
    public static void Write(MachineDirectory directory, EngineChoice engines)
    {
        PrivateFile.CreateDirectory(directory.CniConfig);
        PrivateFile.CreateDirectory(directory.CniState);
        CniPluginLinks.Write(engines.CniPlugins ?? "/usr/lib/cni", directory.CniBin);
        PrivateFile.Ensure(directory.ContainerdConfig, Text(directory, directory.CniBin, engines.VersionOf(Engine.Containerd) ?? new Version(1, 6)));
        RegistryFiles.Write(directory);
    }

    /// <summary>The file's text.</summary>
    internal static string Text(MachineDirectory directory, string cniPlugins, Version version) => version < s_second ? OldFormat(directory, cniPlugins) : Format(directory, cniPlugins, version);

    private static string OldFormat(MachineDirectory directory, string cniPlugins) => $$"""
        version = 2
        root = "{{directory.Containerd}}/root"
        state = "{{directory.ContainerdState}}"
        disabled_plugins = ["io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.btrfs", "io.containerd.snapshotter.v1.devmapper", "io.containerd.snapshotter.v1.zfs", "io.containerd.internal.v1.opt"]

        [grpc]
          address = "{{directory.ContainerdSocket}}"

        [ttrpc]
          address = "{{directory.ContainerdSocket}}.ttrpc"

        [metrics]
          address = "127.0.0.1:{{Ports.ContainerdMetrics}}"

        # The kubelet reports these figures.
        [plugins."io.containerd.monitor.v1.cgroups"]
          no_prometheus = true

        [plugins."io.containerd.grpc.v1.cri"]
          sandbox_image = "{{TriremeImages.PauseReference}}"
          stream_server_address = "127.0.0.1"
          stream_server_port = "0"
          # A machine may lack the capability to lower the score; pods start all the same.
          restrict_oom_score_adj = true
          enable_unprivileged_ports = true
          enable_unprivileged_icmp = true
          enable_cdi = true
          disable_hugetlb_controller = false
          tolerate_missing_hugetlb_controller = true

          [plugins."io.containerd.grpc.v1.cri".containerd]
            snapshotter = "overlayfs"
            default_runtime_name = "runc"

            [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
              runtime_type = "io.containerd.runc.v2"

              [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
                SystemdCgroup = false

          [plugins."io.containerd.grpc.v1.cri".registry]
            config_path = "{{RegistryFiles.SearchPath(directory)}}"

          [plugins."io.containerd.grpc.v1.cri".cni]
            bin_dir = "{{cniPlugins}}"
            conf_dir = "{{directory.CniConfig}}"

        """;

    private static string Format(MachineDirectory directory, string cniPlugins, Version version) => $$"""
        version = 3
        imports = ["{{directory.ContainerdImports}}/*.toml"]
        root = "{{directory.Containerd}}/root"
        state = "{{directory.ContainerdState}}"
        disabled_plugins = ["io.containerd.snapshotter.v1.blockfile", "io.containerd.snapshotter.v1.btrfs", "io.containerd.snapshotter.v1.devmapper", "io.containerd.snapshotter.v1.erofs", "io.containerd.differ.v1.erofs", "io.containerd.snapshotter.v1.zfs", "io.containerd.internal.v1.opt"]

        [grpc]
          address = "{{directory.ContainerdSocket}}"

        [ttrpc]
          address = "{{directory.ContainerdSocket}}.ttrpc"

        [metrics]
          address = "127.0.0.1:{{Ports.ContainerdMetrics}}"

        # The kubelet reports these figures.
        [plugins."io.containerd.monitor.task.v1.cgroups"]
          no_prometheus = true

        # Its socket is one for the whole host, and who reaches it changes every container.
        [plugins."io.containerd.nri.v1.nri"]
          disable = true

        [plugins."io.containerd.grpc.v1.cri"]
          stream_server_address = "127.0.0.1"
          stream_server_port = "0"

        [plugins."io.containerd.cri.v1.images"]
          snapshotter = "overlayfs"
          # Else a power cut soon after a pull may leave an image that counts as there, with empty files.
          image_pull_with_sync_fs = true
          use_local_image_pull = true

          [plugins."io.containerd.cri.v1.images".registry]
            config_path = "{{RegistryFiles.SearchPath(directory)}}"

          [plugins."io.containerd.cri.v1.images".pinned_images]
            sandbox = "{{TriremeImages.PauseReference}}"

        [plugins."io.containerd.cri.v1.runtime"]
          # A machine may lack the capability to lower the score; pods start all the same.
          restrict_oom_score_adj = true
          enable_unprivileged_ports = true
          enable_unprivileged_icmp = true
          enable_cdi = true
          disable_hugetlb_controller = false
          tolerate_missing_hugetlb_controller = true

          [plugins."io.containerd.cri.v1.runtime".containerd]
            default_runtime_name = "runc"

            [plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc]
              runtime_type = "io.containerd.runc.v2"

              [plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc.options]
                SystemdCgroup = false

          [plugins."io.containerd.cri.v1.runtime".cni]
            {{(version < s_directories ? $"bin_dir = \"{cniPlugins}\"" : $"bin_dirs = [\"{cniPlugins}\"]")}}
            conf_dir = "{{directory.CniConfig}}"

        """;
}
