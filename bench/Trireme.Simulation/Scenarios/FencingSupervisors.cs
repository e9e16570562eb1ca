using System.Net;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Cluster.Fencing;
using Trireme.Simulation.Engine;
using Trireme.Simulation.Wires;

namespace Trireme.Simulation.Scenarios;

/// <summary>Runs the supervisors' real fencing loops, with promises over the simulated network.</summary>
internal sealed class FencingSupervisors(World world, ControlPlane plane)
{
    private static readonly TimeSpan s_attemptTimeout = TimeSpan.FromSeconds(3);

    private readonly Dictionary<string, TakeoverClock> _clocks = [];

    public static string[] Servers { get; } = ["server-1", "server-2", "server-3"];

    /// <summary>Those that the nodes know. The others keep running, as a removed server may.</summary>
    public string[] KnownServers { get; set; } = Servers;

    public Task RunServerAsync(Process process)
    {
        var rate = FencedMachine.ClockRate(world) * (world.Planted == PlantedBug.FastClock ? 1.6 : 1);
        var clock = _clocks[process.Name] = new TakeoverClock(() => world.Now * rate);
        plane.Network.Listening[process.Name] = process;
        var client = plane.ClientOf(process, Credentials.Admin);
        var takeover = new PodTakeover(
            AddressOf(process.Name),
            client.Impatient(s_attemptTimeout),
            clock,
            process.Clock
        );
        var informers = new InformerFactory(client, process.Logs, process.Clock, new Random(world.Random.Next()));
        var gated = new GatedPods(client.Impatient(s_attemptTimeout), process.Clock);
        var loop = new TakeoverLoop(takeover, gated, informers, process.Clock, process.Logs.CreateLogger(""));
        return loop.RunAsync(process.Stopping);
    }

    public Task RunNodeAsync(Process process, FencedMachine machine) =>
        new FencingAgent(
            machine.Name,
            plane.ClientOf(process, Credentials.Admin).Impatient(s_attemptTimeout),
            machine.State,
            (server, stop) => AskAsync(process, server, stop),
            machine.Uptime,
            process.Clock,
            process.Logs.CreateLogger("")
        )
        {
            KnownServers = () => KnownServers.Select(AddressOf),
            KubeletPid = () => machine.State.Request?.Pid,
            EnsureGuard = machine.EnsureGuard,
            IsSuspended = () => machine.IsSuspended,
        }.RunAsync(process.Stopping);

    private static string AddressOf(string server) => $"192.0.2.{server[^1]}";

    private async Task<bool> AskAsync(Process node, IPEndPoint address, CancellationToken stop)
    {
        var server = Servers.Single(name => AddressOf(name) == address.Address.ToString());
        var line = new Line(plane.Network, node, server);
        try
        {
            return await line.AskAsync(Promise, stop);
        }
        catch (Exception e) when (e is IOException or TimeoutException or OperationCanceledException)
        {
            return false;
        }
        finally
        {
            line.Close();
        }

        bool Promise() => world.Planted == PlantedBug.ForgottenPromise || _clocks[server].Promise(node.Name);
    }
}
