using System.Text;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Batch.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Client.LeaderElection;
using Trireme.Component.Lifetime;
using Trireme.Controllers;
using Trireme.Scheduler;
using Trireme.Simulation.Engine;

namespace Trireme.Simulation.Scenarios;

/// <summary>
/// Two controller managers with all their controllers and two schedulers serve users who make, scale, change and delete Deployments, StatefulSets, Jobs and Services,
/// and delete pods, nodes and namespaces.
/// Nodes join one by one, so that room is scarce for long. <see cref="WorkloadInvariants"/> says what holds.
/// </summary>
internal sealed class Workloads(World world, ControlPlane plane)
{
    public const string Namespace = "default";

    private bool _isOver;
    private int _jobs;

    public async Task RunAsync()
    {
        var invariants = new WorkloadInvariants(world, plane.Store);
        plane.Nemesis.Start("manager", 2, process => ControllerManager.RunAsync(
            new ControllerManagerOptions
            {
                HealthPort = null,
                Seed = world.Random.Next(),
                WatchHalts = HaltWatch.ByClockAlone,
                Election = Candidate("kube-controller-manager", process),
                ServiceClusterIpRange = ControlPlane.ServiceRange,
            },
            plane.ClientOf(process, Credentials.Manager),
            process.Logs,
            process.Clock,
            process.Stopping));
        plane.Nemesis.Start("scheduler", 2, process => SchedulerHost.RunAsync(
            new SchedulerOptions { SecurePort = null, Seed = world.Random.Next(), Election = Candidate("kube-scheduler", process), LeaderElect = world.Planted != PlantedBug.TwoSchedulers },
            plane.ClientOf(process, Credentials.Scheduler),
            process.Logs,
            process.Clock,
            process.Stopping));
        plane.Nemesis.Start("node", Credentials.Nodes.Count, async process =>
        {
            await process.SleepAsync(0, world.Now.TotalSeconds < 5 && process.Name != Credentials.Nodes[0] ? 40 : 0);
            await new PretendedNode(plane, process).RunAsync();
        });
        Daemon[] users = [new(world, "user-1", UseAsync), new(world, "user-2", UseAsync)];

        await plane.Nemesis.RageAsync(TimeSpan.FromSeconds(40));
        _isOver = true;

        // Longer than the five minutes after which queues try again by themselves.
        await plane.Nemesis.AwaitAsync(TimeSpan.FromMinutes(7), () => users.Any(u => u.Process is not null) ? "a user still waits" : invariants.Amiss().FirstOrDefault());
    }

    private static LeaderElectionOptions Candidate(string lease, Process process) => new() { Name = lease, Identity = ControlPlane.IdentityOf(process) };

    private static string Template(string name, int version, string restartPolicy = "Always") => $$$"""
        "template": {
          "metadata": { "labels": { "app": "{{{name}}}" } },
          "spec": { "restartPolicy": "{{{restartPolicy}}}", "containers": [{ "name": "main", "image": "app:{{{version}}}", "resources": { "requests": { "cpu": "1" } } }] }
        }
        """;

    private async Task UseAsync(Process process)
    {
        var client = plane.ClientOf(process, Credentials.Admin);
        while (!_isOver)
        {
            try
            {
                await (world.Random.Next(14) switch
                {
                    < 4 => ChangeAsync<Deployment>(client, $"web-{world.Random.Next(3)}", Replicated),
                    < 6 => ChangeAsync<StatefulSet>(client, "db", Replicated),
                    < 7 when _jobs < 3 => ChangeAsync<Job>(client, $"job-{_jobs++}", name => $"\"completions\": 3, \"parallelism\": 2, \"backoffLimit\": 100, {Template(name, 0, "Never")}"),
                    10 => client.DeleteAsync<Node>(null, world.OneOf(Credentials.Nodes), null, default),
                    11 when plane.Store.All<Pod>().FindAll(p => p.Spec!.RestartPolicy == "Always") is [_, ..] pods =>
                        client.DeleteAsync<Pod>(Namespace, world.OneOf(pods).Metadata.Name!, null, default),
                    > 11 => PassThroughAsync(client, process),
                    _ => ChangeAsync<Service>(client, $"web-{world.Random.Next(8)}", name => $$"""
                        "type": "NodePort", "selector": { "app": "{{name}}" }, "ports": [{ "port": 80 }]
                        """),
                });
            }
            catch (Exception e) when (ControlPlane.IsRefusal(e))
            {
                // What counts in the end is what the store has.
                world.Demand(e is not ApiException { Reason: "BadRequest" }, $"the scenario sent nonsense: {e.Message}");
            }

            await process.SleepAsync(0, 2);
        }

        // Three Deployments and a StatefulSet of three pods each fit on the nodes, with those of a rollout and the Jobs beside them.
        string Replicated(string name) => $$"""
            "replicas": {{world.Random.Next(4)}}, "selector": { "matchLabels": { "app": "{{name}}" } }, {{Template(name, world.Random.Next(2))}}
            """;
    }

    /// <summary>Makes a namespace and fills it, and goes on filling it after he has deleted it.</summary>
    private async Task PassThroughAsync(IApiClient client, Process process)
    {
        var name = $"passing-{world.Random.Next(3)}";
        await client.CreateAsync(new Namespace { Metadata = new ObjectMeta { Name = name } }, default);
        for (var made = 0; made < 6; made++)
        {
            var deleting = made == 2 ? client.DeleteAsync<Namespace>(null, name, null, default) : Task.CompletedTask;
            await Task.WhenAll(deleting, client.CreateAsync(new ConfigMap { Metadata = new ObjectMeta { Namespace = name, GenerateName = "left-" } }, default));
            await process.SleepAsync(0, 0.1);
        }
    }

    /// <summary>Makes an object; changes or deletes it if it is there.</summary>
    private async Task ChangeAsync<T>(IApiClient client, string name, Func<string, string> spec)
        where T : class, IKubernetesObject<T>
    {
        var json = Encoding.UTF8.GetBytes($$"""{ "metadata": { "namespace": "{{Namespace}}", "name": "{{name}}" }, "spec": { {{spec(name)}} } }""");
        await (await client.FindAsync<T>(Namespace, name, default) is null ? client.CreateAsync(ModelJson.Read<T>(json), default)
            : world.Chance(0.25) ? client.DeleteAsync<T>(Namespace, name, new DeleteRequest(PropagationPolicy: world.OneOf(["Background", "Foreground"])), default)
            : client.PatchAsync<T>(Namespace, name, Patch.StrategicMerge(json), null, default));
    }
}
