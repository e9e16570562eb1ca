using Trireme.Lab.Cables;

namespace Trireme.Lab.Tests;

/// <summary>Three machines that run nothing, at a switch whose host is one more namespace: nothing of it shows in the network of the real host.</summary>
public sealed class SmallLab : IAsyncLifetime
{
    private static int s_count;

    private readonly string _folder = Directory.CreateTempSubdirectory("trireme-labs-").FullName;
    private int _port = 5000;

    public SmallLab()
    {
        var name = $"s{Environment.ProcessId}x{Interlocked.Increment(ref s_count)}";
        Lab = new LabHost(new LabStore(_folder, TimeProvider.System), new LabPlan(name, Servers: 3, Workers: 0, Zones: 3, Egress: false, Simulated: false).Lay(1), "/bin/true");
    }

    public LabHost Lab { get; }

    private string Switch => Lab.Network.NamespaceOf("switch");

    private string Host => Lab.Network.NamespaceOf(Way.Host);

    /// <summary>One that no machine has used yet.</summary>
    public int NextPort() => Interlocked.Increment(ref _port);

    public async ValueTask InitializeAsync()
    {
        Directory.CreateDirectory(Lab.Store.FolderOf(Lab.Spec.Name));
        await HostCommand.ShellAsync(
            $"""
            ip netns add {Switch}; ip netns add {Host}
            ip -n {Switch} link add br0 up type bridge
            ip -n {Switch} link add host up master br0 type veth peer name eth0 netns {Host}
            ip -n {Host} addr add {Lab.Spec.Addresses.Host}/24 dev eth0; ip -n {Host} link set eth0 up
            """,
            CancellationToken.None);
        await Task.WhenAll(Lab.Spec.Machines.Select(m => Lab.Machine(m.Name).PowerOnAsync(CancellationToken.None)));
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(Lab.Spec.Machines.Select(m => Lab.Machine(m.Name).RemoveAsync(CancellationToken.None)));
        await HostCommand.TryShellAsync($"ip netns del {Switch}; ip netns del {Host}", CancellationToken.None);
        Directory.Delete(_folder, recursive: true);
    }
}
