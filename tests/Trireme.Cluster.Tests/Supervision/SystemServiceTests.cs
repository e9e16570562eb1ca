using Trireme.Cluster.Supervision.HostSystem;

namespace Trireme.Cluster.Tests.Supervision;

public class SystemServiceTests
{
    [Fact]
    public void Each_machine_of_a_host_has_a_service_of_its_own()
    {
        Assert.Equal("trireme.service", new SystemService(new MachineDirectory(MachineDirectory.DefaultRoot)).Name);
        Assert.Equal("trireme-srv-my-disk.service", new SystemService(new MachineDirectory("/srv/my disk")).Name);
    }

    [Fact]
    public void Paths_reach_the_program_as_they_are()
    {
        var text = new SystemService(new MachineDirectory("/srv/50% \"$x\"")).Describe(["/opt/a b/trireme"]);
        Assert.Contains("""ExecStart="/opt/a b/trireme" "supervisor" "--data-dir" "/srv/50%% \"$$x\"" """.TrimEnd(), text);
        Assert.Contains("\nKillMode=process\n", text);
    }
}
