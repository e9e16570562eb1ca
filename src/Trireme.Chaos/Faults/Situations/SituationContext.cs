using Trireme.Api.Models;
using Trireme.Chaos.Evidence;
using Trireme.Client;
using Trireme.Cluster;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Reporting;
using Trireme.Lab;
using Trireme.Lab.Machines;

namespace Trireme.Chaos.Faults.Situations;

/// <summary>The lab of a run, and the steps that situations have in common.</summary>
internal sealed record SituationContext(LabHost Lab, IApiClient Client, string Namespace, TimeProvider Time)
{
    // Far above what a repair takes, so that a busy host is not mistaken for a lasting failure.
    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(2);

    public IReadOnlyList<string> Servers => [.. Lab.Spec.Machines.Where(m => m.Server).Select(m => m.Name)];

    public IReadOnlyList<string> Nodes => [.. Lab.Spec.Nodes.Select(m => m.Name)];

    /// <summary>An object name that a later step does not reuse while this object is still terminating.</summary>
    public string NewName(string prefix) => $"{prefix}-{Time.GetUtcNow().ToUnixTimeMilliseconds():x}";

    public MachineDirectory DirectoryOf(string machine) => new(Lab.Machine(machine).DataDirectory);

    public Task<ClusterStatus> StatusAsync(CancellationToken stop) =>
        new ClusterStatusReader(Client, DirectoryOf(Servers[0]), Time).ReadAsync(stop);

    /// <summary>Runs a script in the machine's namespaces; it must succeed.</summary>
    public Task<string> ShellAsync(string machine, string script, CancellationToken stop, params string[] arguments) =>
        Lab.Machine(machine).RunAsync(["/bin/sh", "-ec", script, "sh", .. arguments], stop);

    /// <summary>Runs <c>ceph</c> on the first server. The shell expands the command, which may use <c>$2</c>.</summary>
    public Task<string> CephAsync(string command, CancellationToken stop, string argument = "")
    {
        var config = new CephDirectory(DirectoryOf(Servers[0])).Config;
        return ShellAsync(Servers[0], $"timeout 30 ceph -c \"$1\" {command} 2> /dev/null", stop, config, argument);
    }

    /// <summary>The command line that runs <c>trireme</c> against a machine's data directory.</summary>
    public string[] Command(string machine, params string[] arguments) =>
        [Lab.Program, .. arguments, "--data-dir", DirectoryOf(machine).Root];

    /// <summary>Waits for a step of the fault itself. A timeout fails the run, but breaks no invariant.</summary>
    public Task AwaitAsync(string what, Func<Task<bool>> holds, CancellationToken stop) =>
        LabLooks.AwaitAsync(what, holds, Time, stop);

    /// <summary>Waits for the correct result, and notes in the report how long it took.</summary>
    /// <exception cref="WrongResultException">It did not come.</exception>
    public async Task ExpectAsync(Strike strike, string expectation, Func<Task<bool>> holds, CancellationToken stop)
    {
        var start = Time.GetTimestamp();
        var (held, error) = await Attempt.UntilAsync(holds, s_timeout, Time, stop);
        strike.Checks.Require(held, $"{expectation} within {s_timeout.TotalSeconds:0} s{error}");
        strike.Note($"{expectation}: after {Time.GetElapsedTime(start).TotalSeconds:0.0} s");
    }

    /// <summary>Repeats an idempotent request until it succeeds.</summary>
    public Task RetryAsync(string what, Func<Task> request, CancellationToken stop) =>
        AwaitAsync(
            what,
            async () =>
            {
                await request();
                return true;
            },
            stop
        );

    /// <summary>Creates an object that the undo deletes.</summary>
    public Task CreateAsync<T>(Strike strike, T value, CancellationToken stop)
        where T : class, IKubernetesObject<T>
    {
        DeleteOnUndo(strike, value);
        return EnsureAsync(value, stop);
    }

    public void DeleteOnUndo<T>(Strike strike, T value)
        where T : class, IKubernetesObject<T> => strike.OnUndo(() => DeleteAsync(value, CancellationToken.None));

    public Task DeleteAsync<T>(T value, CancellationToken stop)
        where T : class, IKubernetesObject<T> =>
        RetryAsync(
            $"{value.Metadata.Name} is deleted",
            () => Client.DeleteAsync<T>(value.Metadata.Namespace, value.Metadata.Name!, null, stop),
            stop
        );

    /// <summary>Creates an object unless it exists.</summary>
    public Task EnsureAsync<T>(T value, CancellationToken stop)
        where T : class, IKubernetesObject<T> =>
        RetryAsync(
            $"{value.Metadata.Name} is created",
            async () =>
            {
                if (await FindAsync(value, stop) is null)
                {
                    await Client.CreateAsync(value, stop);
                }
            },
            stop
        );

    /// <summary>The current version of an object; null if it is gone.</summary>
    public Task<T?> FindAsync<T>(T value, CancellationToken stop)
        where T : class, IKubernetesObject<T> =>
        Client.Confirmed().FindAsync<T>(value.Metadata.Namespace, value.Metadata.Name!, stop);

    /// <summary>Kills a component and waits for its new process.</summary>
    public async Task RestartAsync(string machine, string component, CancellationToken stop)
    {
        var before = ProcessId();
        await Lab.Machine(machine).SignalAsync(component, ComponentSignal.Kill, stop);
        await AwaitAsync(
            $"{component} has restarted on {machine}",
            () => Task.FromResult(ProcessId() is { } now && now != before),
            stop
        );

        int? ProcessId() => Lab.Machine(machine).Components().FirstOrDefault(c => c.Name == component)?.ProcessId;
    }

    /// <summary>Switches all machines of the strike off, and then on.</summary>
    public async Task PowerCycleAsync(Strike strike, CancellationToken stop)
    {
        var machines = strike.Machines.Select(Lab.Machine).ToList();
        try
        {
            await Task.WhenAll(machines.Select(m => m.PowerOffAsync(stop)));
        }
        finally
        {
            await Task.WhenAll(machines.Select(m => m.PowerOnAsync(CancellationToken.None)));
        }
    }
}
