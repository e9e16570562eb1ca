namespace Trireme.Cluster;

/// <summary>Leads the paths that charts hard-code into a machine's data directory.</summary>
/// <remarks>
/// The kubelet translates them in hostPath volumes. Links serve the programs that run on the host, such as CNI plugins.
/// Trireme itself never uses the links, so what another cluster or runtime keeps at these paths has no effect on it.
/// </remarks>
/// <param name="directory">The machine.</param>
/// <param name="root">The root of the file system.</param>
public sealed class StandardPaths(MachineDirectory directory, string root = "/")
{
    /// <summary>A file that marks a directory as one lab machine's own, although the host is shared.</summary>
    public const string LabMarker = ".trireme-lab";

    private const string Socket = "/run/containerd/containerd.sock";
    private const string CniConfig = "/etc/cni/net.d";
    private const string CniBin = "/opt/cni/bin";
    private const string ContentStore = "io.containerd.content.v1.content";
    private const string Kubelet = "/var/lib/kubelet";

    // Not the whole directory: 'kubeadm reset' would follow that link and delete the local volumes.
    private static readonly string[] s_kubeletDirectories =
    [
        "pods",
        "plugins",
        "plugins_registry",
        "device-plugins",
        "pod-resources",
        "seccomp",
    ];

    private static readonly string[] s_otherRuntimes =
    [
        "/usr/bin/dockerd",
        "/usr/sbin/dockerd",
        "/usr/local/bin/dockerd",
        "/snap/bin/docker",
    ];

    /// <summary>The persistent directories that hold links.</summary>
    public static IReadOnlyList<string> Parents { get; } = ["/etc/cni", "/opt/cni", Kubelet];

    /// <summary>Where a hostPath outside the kubelet's own directory really is.</summary>
    public string Translate(string path) =>
        path.Split('/', StringSplitOptions.RemoveEmptyEntries) switch
        {
            ["etc" or "opt", "cni"] => directory.Cni,
            ["etc", "cni", "net.d", .. var rest] => Path.Combine([directory.CniConfig, .. rest]),
            ["opt", "cni", "bin", .. var rest] => Path.Combine([directory.CniBin, .. rest]),
            ["run", "containerd"] or ["var", "run", "containerd"] => directory.Containerd,
            ["run", "containerd", "containerd.sock"] => directory.ContainerdSocket,
            ["var", "run", "containerd", "containerd.sock"] => directory.ContainerdSocket,
            ["var", "lib", "containerd", ContentStore, .. var rest] => Path.Combine([
                directory.Containerd,
                "root",
                ContentStore,
                .. rest,
            ]),
            _ => path,
        };

    /// <summary>Creates each link whose place is free or an empty directory.</summary>
    /// <param name="ownsHost">Whether this is the host's installed machine.</param>
    /// <returns>A warning for each link that could not be created.</returns>
    public IReadOnlyList<string> Link(bool ownsHost)
    {
        var warnings = new List<string>();
        foreach (var (path, target) in Links().Where(link => !IsLinked(link)))
        {
            var parent = Path.GetDirectoryName(path)!;
            var isSocket = target == directory.ContainerdSocket;

            // dockerd adopts whatever it finds at that path.
            var isDockers = isSocket && (Path.Exists(path) || s_otherRuntimes.Select(OnHost).Any(File.Exists));
            if (!File.Exists(Path.Combine(parent, LabMarker)) && (!ownsHost || isDockers))
            {
                continue;
            }

            try
            {
                Directory.CreateDirectory(isSocket ? directory.Containerd : target);
                Directory.CreateDirectory(parent);
                RemoveIfEmpty(path);
                File.CreateSymbolicLink(path, target);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                var reason = Path.Exists(path) ? "move it away if it is a leftover, and restart Trireme" : e.Message;
                warnings.Add($"Pods get {target} for {path}, but programs on the host do not: {reason}");
            }
        }

        return warnings;
    }

    /// <summary>Removes this machine's links, and the directories that held nothing else.</summary>
    public void Unlink()
    {
        foreach (var (path, target) in Links().Where(IsLinked))
        {
            File.Delete(path);
            if (target != directory.ContainerdSocket)
            {
                RemoveIfEmpty(Path.GetDirectoryName(path)!);
            }
        }
    }

    private static bool IsLinked((string Path, string Target) link) =>
        new FileInfo(link.Path).LinkTarget == link.Target;

    private static void RemoveIfEmpty(string path)
    {
        try
        {
            if (new DirectoryInfo(path) is { Exists: true, LinkTarget: null })
            {
                Directory.Delete(path);
            }
        }
        catch (IOException)
        {
            // It has content or is a mount point.
        }
    }

    private string OnHost(string path) => Path.Combine(root, path[1..]);

    private (string Path, string Target)[] Links() =>
        [
            (OnHost(CniConfig), directory.CniConfig),
            (OnHost(CniBin), directory.CniBin),
            (OnHost(Socket), directory.ContainerdSocket),
            .. s_kubeletDirectories.Select(name => (OnHost($"{Kubelet}/{name}"), $"{directory.Kubelet}/{name}")),
        ];
}
