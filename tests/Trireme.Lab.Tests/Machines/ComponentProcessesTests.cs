using System.Globalization;
using Trireme.Cluster;
using Trireme.Lab.Machines;

namespace Trireme.Lab.Tests.Machines;

public sealed class ComponentProcessesTests : IDisposable
{
    private readonly MachineDirectory _directory = new(Directory.CreateTempSubdirectory("trireme-machine-").FullName);

    private static long StartTime => long.Parse(File.ReadAllText("/proc/self/stat").Split(") ")[^1].Split(' ')[19], CultureInfo.InvariantCulture);

    [Fact]
    public void The_last_start_that_was_noted_counts()
    {
        Directory.CreateDirectory(_directory.Run);
        File.WriteAllText(_directory.PidFileOf("etcd"), $"999999 1\n{Environment.ProcessId} {StartTime}\n");
        File.WriteAllText(_directory.PidFileOf("kubelet"), "999999 1\n");

        var components = ComponentProcesses.Read(_directory, [Environment.ProcessId]);

        Assert.Equal([new ComponentState("etcd", "running", Environment.ProcessId), new ComponentState("kubelet", "dead", null)], components);
    }

    [Fact]
    public void Another_process_with_the_ID_of_a_dead_component_is_not_taken_for_it()
    {
        Directory.CreateDirectory(_directory.Run);
        File.WriteAllText(_directory.PidFileOf("containerd"), $"{Environment.ProcessId} {StartTime + 1}\n");

        var components = ComponentProcesses.Read(_directory, [Environment.ProcessId]);

        Assert.Equal([new ComponentState("containerd", "dead", null)], components);
    }

    [Fact]
    public void A_process_that_has_ended_since_it_was_listed_is_left_out()
    {
        const int AboveEveryId = 1 << 23;
        Directory.CreateDirectory(_directory.Run);
        File.WriteAllText(_directory.PidFileOf("etcd"), "");

        Assert.Equal([new ComponentState("etcd", "dead", null)], ComponentProcesses.Read(_directory, [AboveEveryId]));
    }

    public void Dispose() => Directory.Delete(_directory.Root, recursive: true);
}
