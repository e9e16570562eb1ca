namespace Trireme.Lab.Machines;

/// <content>
/// Limits for some processes of a machine. They get a group below the machine's, so that they are still halted and ended with it; what is started by a
/// process outside, as a component is by its supervisor, has no limit.
/// </content>
internal sealed partial class ControlGroups
{
    private const string Limited = "limited";

    // The kernel's default period is 100 ms.
    private const int MicrosecondsPerPercent = 1000;

    /// <summary>Lets processes share so many per cent of one processor, until <see cref="LiftAsync"/>.</summary>
    public Task ThrottleAsync(string group, IEnumerable<int> processes, int percent, CancellationToken cancellationToken) => HostCommand.ShellAsync(
        $"""
        d={LimitedOf(group, "cpu")}; mkdir -p $d
        echo {percent * MicrosecondsPerPercent} > $d/{(unified ? "cpu.max" : "cpu.cfs_quota_us")}
        for p in {string.Join(' ', processes)}; do echo $p > $d/cgroup.procs || [ ! -e /proc/$p ]; done
        """,
        cancellationToken);

    /// <summary>Puts processes under a limit of memory and uses it up, so that the kernel ends them. <see cref="LiftAsync"/> removes the limit.</summary>
    /// <remarks>
    /// What a process has already stays on the account of its former group, and an idle one asks for no more. So three others ask beside it, each for
    /// half of what there is. The kernel ends whoever has most, and a score of 1000 counts as all there is.
    /// </remarks>
    /// <returns>Whether the kernel has ended any.</returns>
    public async Task<bool> StarveAsync(string group, IEnumerable<int> processes, CancellationToken cancellationToken)
    {
        var ended = await HostCommand.ShellAsync(
            $$"""
            d={{LimitedOf(group, "memory")}}; mkdir -p $d
            echo 16M > $d/{{(unified ? "memory.max" : "memory.limit_in_bytes")}}
            swap=$d/{{(unified ? "memory.swap.max" : "memory.swappiness")}}; [ ! -e $swap ] || echo 0 > $swap
            for p in {{string.Join(' ', processes)}}; do { echo 1000 > /proc/$p/oom_score_adj && echo $p > $d/cgroup.procs; } 2> /dev/null || :; done
            [ -n "$(cat $d/cgroup.procs)" ] || exec echo 0
            hold='dd bs=8M count=4 iflag=fullblock'
            { /bin/sh -c "echo 0 > $d/cgroup.procs && $hold if=/dev/zero | $hold | $hold of=/dev/null" || :; } 2> /dev/null
            sed -n 's/^oom_kill //p' $d/{{(unified ? "memory.events" : "memory.oom_control")}}
            """,
            cancellationToken);
        return int.Parse(ended, System.Globalization.CultureInfo.InvariantCulture) > 0;
    }

    /// <summary>Brings what is limited, and what that has started meanwhile, back to the machine's other processes. Does nothing where nothing is.</summary>
    public Task LiftAsync(string group, CancellationToken cancellationToken) => HostCommand.ShellAsync(
        $$"""
        for d in {{LimitedOf(group, "cpu")}} {{LimitedOf(group, "memory")}}; do
          [ -d $d ] || continue
          # A process that is ending cannot be moved, and needs a processor to get done.
          {{(unified ? "[ ! -e $d/cpu.max ] || echo max > $d/cpu.max" : "[ ! -e $d/cpu.cfs_quota_us ] || echo -1 > $d/cpu.cfs_quota_us")}}
          for i in $(seq 500); do
            for p in $(cat $d/cgroup.procs); do echo $p > $d/../{{(unified ? Inner : ".")}}/cgroup.procs || :; done 2> /dev/null
            rmdir $d 2> /dev/null && continue 2
            sleep 0.02
          done
          rmdir $d
        done
        """,
        cancellationToken);

    private string LimitedOf(string group, string controller) => unified ? $"{root}/{group}/{Limited}" : $"{root}/{controller}/{group}/{Limited}";
}
