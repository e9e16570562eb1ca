using System.Globalization;
using Trireme.Cluster;
using Trireme.Lab.Machines;
using Trireme.TestKit;

namespace Trireme.Lab.Tests;

/// <summary>Shell scripts stand for components.</summary>
public sealed class MachineProcessesTests(SmallLab small) : IClassFixture<SmallLab>, IAsyncLifetime
{
    private const string Name = "server-1";
    private const string PrintLastStarted = "echo $! $(cut -d' ' -f22 /proc/$!/stat)";

    private readonly MachineControl _machine = small.Lab.Machine(Name);
    private readonly MachineProcesses _processes = new(small.Lab, Name);

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public ValueTask InitializeAsync() => new(_machine.PowerOnAsync(Cancelled));

    // The next test's processes get the same numbers.
    public async ValueTask DisposeAsync()
    {
        await _machine.PowerOffAsync(CancellationToken.None);
        Directory.Delete(_machine.DataDirectory, recursive: true);
    }

    [Fact]
    public async Task A_component_is_halted_and_killed_with_its_helpers_and_without_the_components_that_it_started()
    {
        await StartAsync("supervisor", $"sleep 4321 & sleep 4321 & {PrintLastStarted} > {PidFileOf("etcd")}; wait");
        await Eventually.HoldsAsync(() => _processes.Of("etcd").Count == 1, "both children run");
        var hit = _processes.Of("supervisor");
        Assert.Equal(2, hit.Count);

        await MachineProcesses.HaltAsync(hit, Cancelled);
        await Eventually.HoldsAsync(() => hit.All(IsHalted), "both stand still");
        await RelieveAsync();
        Assert.DoesNotContain(hit, IsHalted);

        await MachineProcesses.KillAsync(hit, Cancelled);
        await Eventually.HoldsAsync(() => !_processes.All.Intersect(hit).Any(), "both are gone");
        Assert.Equal("running", StateOf("etcd"));
    }

    [Fact]
    public async Task A_slow_component_is_held_back_by_the_kernel_and_is_still_one_of_its_machine()
    {
        var busy = await StartAsync("etcd", "while :; do :; done");
        var before = GroupsOf(busy[0]);

        await _processes.SlowAsync(busy, 1, Cancelled);

        var statistics = Path.Combine(Assert.Single(LimitedGroups()), "cpu.stat");
        await Eventually.HoldsAsync(() => !File.ReadLines(statistics).Contains("nr_throttled 0"), "it had to wait");
        Assert.Equal("running", StateOf("etcd"));
        Assert.Equal(before, GroupsOf((await StartAsync("kubelet", "exec sleep 4321"))[0]));
        await RelieveAsync();
        Assert.Equal(before, GroupsOf(busy[0]));
        Assert.Empty(LimitedGroups());
    }

    [Fact]
    public async Task A_slow_machine_loses_its_power_like_any_other_and_starts_without_the_limit()
    {
        var idle = await StartAsync("etcd", "exec sleep 4321");
        var before = GroupsOf(idle[0]);
        await _processes.SlowAsync(_processes.All, 10, Cancelled);
        Assert.NotEqual(before, GroupsOf(idle[0]));

        await _machine.PowerOffAsync(Cancelled);
        Assert.False(Directory.Exists($"/proc/{idle[0]}"));
        await _machine.PowerOnAsync(Cancelled);

        Assert.Equal(before, GroupsOf((await StartAsync("etcd", "exec sleep 4321"))[0]));
        await RelieveAsync();
    }

    [Fact]
    public async Task The_kernel_ends_a_component_that_is_out_of_memory_though_it_is_idle_small_and_protected()
    {
        var idle = await StartAsync("etcd", "echo -999 > /proc/self/oom_score_adj; exec sleep 4321");
        await Eventually.HoldsAsync(() => File.ReadAllText($"/proc/{idle[0]}/comm") == "sleep\n", "it is idle");
        await StartAsync("kubelet", "exec sleep 4321");

        Assert.True(await _processes.ExhaustMemoryAsync(idle, Cancelled));

        await Eventually.HoldsAsync(() => StateOf("etcd") == "dead", "it has ended");
        Assert.Equal("running", StateOf("kubelet"));
        Assert.Empty(LimitedGroups());
        Assert.False(await _processes.ExhaustMemoryAsync([], Cancelled));
    }

    [Fact]
    public async Task A_component_that_is_out_of_descriptors_opens_nothing_and_neither_it_nor_its_heirs_stay_so()
    {
        // On a signal it opens a file and starts a child. Bash, as it can do without descriptors of its own meanwhile.
        var log = Path.Combine(_machine.DataDirectory, "log");
        var script = $"exec > {log} 2>&1; trap 'if exec 9< /dev/null; then echo opened; else (while :; do kill -STOP $BASHPID; done) & fi' USR1; sleep 4321 & echo ready; while :; do wait; done";
        var first = (await StartAsync("etcd", script))[0];
        await Eventually.HoldsAsync(() => File.Exists(log) && File.ReadAllText(log).Contains("ready", StringComparison.Ordinal), "it listens");
        var before = DescriptorsOf(first);

        Assert.True(_processes.ExhaustDescriptors([first]));
        await HostCommand.ShellAsync($"kill -USR1 {first}", Cancelled);
        await Eventually.HoldsAsync(() => _processes.Of("etcd") is [_, _, var heir] && IsHalted(heir), "it has failed, and started a child");
        Assert.Contains("Too many open files", await File.ReadAllTextAsync(log, Cancelled), StringComparison.Ordinal);
        var child = _processes.Of("etcd")[2];
        Assert.NotEqual(before, DescriptorsOf(child));

        await RelieveAsync();
        Assert.Equal([before, before], new[] { first, child }.Select(DescriptorsOf));
        await HostCommand.ShellAsync($"kill -USR1 {first}", Cancelled);
        await Eventually.HoldsAsync(() => File.ReadAllText(log).Contains("opened", StringComparison.Ordinal), "it opens files again");
    }

    // Hosts with a hierarchy for each controller have the unified one too, without controllers: so no limit is set here.
    [Fact]
    public async Task In_the_unified_hierarchy_a_limited_process_is_found_and_brought_back()
    {
        var root = File.ReadLines("/proc/mounts").Select(l => l.Split(' ')).First(m => m[2] == "cgroup2")[1];
        var (groups, group) = (new ControlGroups(root, unified: true), ControlGroups.NameOf(small.Lab.Spec.Name, "unified"));
        try
        {
            var process = await HostCommand.ShellAsync(
                $"cd {root}; mkdir -p {group}/init {group}/limited; sleep 4321 > /dev/null 2>&1 & echo $! > {group}/limited/cgroup.procs; echo $!", Cancelled);
            var found = Assert.Single(groups.ProcessesOf(group));
            Assert.Equal(process, $"{found}");

            await groups.LiftAsync(group, Cancelled);

            Assert.EndsWith($"{group}/init\n", GroupsOf(found), StringComparison.Ordinal);
        }
        finally
        {
            await groups.KillAsync(group, CancellationToken.None);
            await groups.RemoveAsync(group, CancellationToken.None);
        }
    }

    private static bool IsHalted(int process) => File.ReadAllText($"/proc/{process}/stat").Contains(") T ", StringComparison.Ordinal);

    private static string GroupsOf(int process) => File.ReadAllText($"/proc/{process}/cgroup");

    private static int DescriptorsOf(int process) => int.Parse(
        File.ReadLines($"/proc/{process}/limits").Single(l => l.StartsWith("Max open files", StringComparison.Ordinal)).Split(' ', StringSplitOptions.RemoveEmptyEntries)[3],
        CultureInfo.InvariantCulture);

    private IEnumerable<string> LimitedGroups() =>
        ((string[])["", "cpu", "memory"]).Select(controller => Path.Combine("/sys/fs/cgroup", controller, ControlGroups.NameOf(small.Lab.Spec.Name, Name), "limited")).Where(Directory.Exists);

    // By one that knows nothing of what was done, as 'up' does not.
    private Task RelieveAsync() => new MachineProcesses(small.Lab, Name).RelieveAsync(Cancelled);

    private string StateOf(string component) => _machine.Components().Single(c => c.Name == component).State;

    private string PidFileOf(string component) => new MachineDirectory(_machine.DataDirectory).PidFileOf(component);

    private async Task<IReadOnlyList<int>> StartAsync(string component, string script)
    {
        await _machine.RunAsync(["/bin/sh", "-c", "mkdir -p \"${1%/*}\"; LC_ALL=C setsid bash -c \"$2\" > /dev/null 2>&1 < /dev/null & " + PrintLastStarted + " > \"$1\"", "sh", PidFileOf(component), script], Cancelled);
        return _processes.Of(component);
    }
}
