using Trireme.Component.Resources;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Supervision.HostSystem;

/// <summary>The default AppArmor profile of containers, for kernels on which containerd's own is too strict.</summary>
/// <remarks>
/// With <c>kernel.apparmor_restrict_unprivileged_unconfined</c>, a process that enters a profile without privileges gets
/// the label <c>PROFILE//&amp;unconfined</c>. containerd's rules name only the plain label as a peer, so such processes
/// cannot signal each other. containerd keeps a profile that it finds loaded under its name.
/// </remarks>
/// <param name="root">The root of the host's file system.</param>
internal sealed class ContainerProfile(string root)
{
    public const string Name = "cri-containerd.apparmor.d";

    // The kernel does not show a profile's rules. This empty child, which no process enters, tells ours from another.
    private const string Marker = "trireme";

    // The policy of containerd 2.1, and a stacked label as a peer. A process with that label is confined by this too.
    private const string Text = $$"""
        abi <abi/3.0>,
        include <tunables/global>

        profile {{Name}} flags=(attach_disconnected,mediate_deleted) {
          include <abstractions/base>

          capability,
          file,
          network,
          umount,
          deny mount,

          signal receive peer={unconfined,runc,crun},
          signal (send,receive) peer={{Name}},
          signal (send,receive) peer={{Name}}//&**,
          ptrace (read,readby,trace,tracedby) peer={{Name}},
          ptrace (read,readby,trace,tracedby) peer={{Name}}//&**,

          deny @{PROC}/{kcore,kmem,mem,sysrq-trigger} rwklx,
          deny @{PROC}/* w,
          deny @{PROC}/[^1-9]{,[^0-9],[^0-9][^0-9][^0-9]*}/** w,
          deny @{PROC}/[^1-9s][^0-9y][^0-9s]/** w,
          deny @{PROC}/sys/{[^k]**,kernel/?,kernel/??,kernel/[^s][^h][^m]**} w,

          deny /sys/{devices/virtual/powercap,firmware,kernel/security}/** rwklx,
          deny /sys/{[^f],f[^s],fs/[^c],fs/c[^g],fs/cg[^r]}*/** wklx,

          profile {{Marker}} {
          }
        }

        """;

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(30);

    // containerd uses AppArmor only if the parser is at this path.
    private string Parser => Path.Combine(root, "sbin/apparmor_parser");

    /// <summary>Finds out what <see cref="LoadAsync"/> would meet, and changes nothing.</summary>
    public async Task<ProfileOutcome> CheckAsync(CancellationToken cancellationToken)
    {
        var state = ReadState();
        return
            state == ProfileState.Missing
            && await ParseAsync("--skip-kernel-load", cancellationToken) is { Succeeded: false } result
            ? new(ProfileState.Failed, result.FirstErrorLine)
            : new(state);
    }

    /// <summary>Loads it until the next boot, if it is needed. A loaded profile is never replaced.</summary>
    /// <remarks>After a failure containerd loads its own, so containers are confined in any case.</remarks>
    public async Task<ProfileOutcome> LoadAsync(CancellationToken cancellationToken)
    {
        if (ReadState() is not ProfileState.Missing and var state)
        {
            return new(state);
        }

        var result = await ParseAsync("--add", cancellationToken);
        return ReadState() == ProfileState.Loaded
            ? new(ProfileState.Loaded)
            : new(ProfileState.Failed, result.FirstErrorLine ?? "the kernel does not list it");
    }

    private ProfileState ReadState()
    {
        // Only a process without a profile gets the stacked label, and containerd inherits the label of this one.
        var stacksLabels =
            Read("proc/sys/kernel/apparmor_restrict_unprivileged_unconfined") == "1"
            && Read("proc/self/attr/apparmor/current") == "unconfined";
        if (!stacksLabels || Read("sys/module/apparmor/parameters/enabled") != "Y" || !File.Exists(Parser))
        {
            return ProfileState.NotNeeded;
        }

        // Each line is a name, a space and the mode.
        var loaded = Read("sys/kernel/security/apparmor/profiles")
            .Split('\n')
            .Select(line => line.Split(' ')[0])
            .ToList();
        if (loaded.Contains($"{Name}//{Marker}"))
        {
            return ProfileState.Loaded;
        }

        return loaded.Contains(Name) ? ProfileState.Foreign : ProfileState.Missing;
    }

    private string Read(string path) => KernelFile.Text(Path.Combine(root, path));

    private Task<ProcessResult> ParseAsync(string action, CancellationToken cancellationToken) =>
        new ChildProcess(Parser, [action, "--skip-cache", "--quiet"], s_timeout) { Input = Text }.RunAsync(
            cancellationToken
        );
}
