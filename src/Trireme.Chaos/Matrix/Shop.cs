using System.Net;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Chaos.Evidence;
using Trireme.Chaos.Faults;
using Trireme.Chaos.Faults.Situations;
using Trireme.Chaos.Observers;

namespace Trireme.Chaos.Matrix;

/// <summary>Deploys the matrix's applications, and puts their pods in the same state before each cell.</summary>
internal sealed class Shop(SituationContext context)
{
    private readonly ShopObjects _objects = new(context.Namespace);

    public ShopClients Clients { get; } = new(new ShopObjects(context.Namespace).Host, context.Time);

    public async Task DeployAsync(CancellationToken stop)
    {
        await DeployStoreAsync(ShopClients.Database, "ReadWriteOnce", stop);
        await context.EnsureAsync(_objects.Deployment(context.Nodes.Count), stop);
        await ExposeAsync(ShopObjects.Front, stop);
        await context.EnsureAsync(_objects.Ingress(), stop);
        await context.AwaitAsync(
            "the Ingress has an address",
            async () =>
            {
                var ingress = await context.FindAsync(_objects.Ingress(), stop);
                var address = ingress?.Status?.LoadBalancer?.Ingress?.FirstOrDefault()?.Ip;
                Clients.IngressAddress = address is null ? null : new IPEndPoint(IPAddress.Parse(address), 80);
                return address is not null;
            },
            stop
        );
    }

    public async Task DeployStoreAsync(string name, string accessMode, CancellationToken stop)
    {
        await context.EnsureAsync(_objects.Store(name, accessMode), stop);
        await ExposeAsync(name, stop);
    }

    /// <summary>Gives each node one replica, and replaces pods whose next restart would wait for a back-off.</summary>
    public Task ArrangeAsync(CancellationToken stop) =>
        context.AwaitAsync(
            "the database and one replica of the shop on each node are ready",
            async () =>
            {
                var replicas = await PodsAsync(ShopObjects.Front, stop);
                List<Pod> pods = [.. replicas, .. await PodsAsync(ShopClients.Database, stop)];
                var crowded = replicas
                    .Where(p => p.IsReady())
                    .GroupBy(p => p.Spec!.NodeName)
                    .SelectMany(g => g.Skip(1));
                var restarted = pods.Where(p => p.Status?.ContainerStatuses?.Exists(c => c.RestartCount > 0) == true);
                var unwanted = crowded.Union(restarted).ToList();
                await Task.WhenAll(unwanted.Select(pod => context.DeleteAsync(pod, stop)));
                return unwanted.Count == 0 && pods.Count(pod => pod.IsReady()) == context.Nodes.Count + 1;
            },
            stop
        );

    public async Task<string> NodeOfAsync(string store, CancellationToken stop)
    {
        Pod? ready = null;
        await context.AwaitAsync(
            $"pod {store}-0 is ready",
            async () => (ready = (await PodsAsync(store, stop)).Find(pod => pod.IsReady())) is not null,
            stop
        );
        return ready!.Spec!.NodeName!;
    }

    /// <summary>Replaces the replica beside the database, which the ingress may still avoid. Returns its node.</summary>
    public async Task<string> ReplaceReplicaAsync(CancellationToken stop)
    {
        var node = await NodeOfAsync(ShopClients.Database, stop);
        await context.DeleteAsync(await ReplicaOnAsync(node, stop), stop);
        await ArrangeAsync(stop);
        return node;
    }

    public Func<Strike, CancellationToken, Task> Misbehave(string behavior) =>
        async (strike, stop) =>
        {
            var pod = await ReplicaOnAsync(strike.Machines[0], stop);
            var address = new IPEndPoint(IPAddress.Parse(pod.Status!.PodIP!), ShopServer.Port);
            strike.OnUndo(async () =>
            {
                if (await Attempt.OfAsync(() => SetAsync(ShopServer.Healthy)) is not null)
                {
                    await context.DeleteAsync(pod, CancellationToken.None);
                }
            });
            await SetAsync(behavior);
            using var prompt = new CancellationTokenSource(TimeSpan.FromMilliseconds(900), context.Time);
            if (await Attempt.OfAsync(() => Clients.SendAsync(HttpMethod.Get, address, "/", prompt.Token)) is null)
            {
                throw new FaultMissedException("the replica still answers promptly");
            }

            Task SetAsync(string value) =>
                Clients.SendAsync(HttpMethod.Put, address, $"/behavior/{value}", CancellationToken.None);
        };

    private async Task<Pod> ReplicaOnAsync(string node, CancellationToken stop) =>
        (await PodsAsync(ShopObjects.Front, stop)).Find(pod => pod.IsReady() && pod.Spec!.NodeName == node)
        ?? throw new FaultMissedException($"the shop has no replica on {node}");

    private async Task<List<Pod>> PodsAsync(string name, CancellationToken stop)
    {
        var selector = $"{Workload.Label}={name}";
        var pods = await context.Client.ListAsync<Pod>(context.Namespace, new() { LabelSelector = selector }, stop);
        return [.. pods.Items.Where(pod => pod.Metadata.DeletionTimestamp is null)];
    }

    private async Task ExposeAsync(string name, CancellationToken stop)
    {
        await context.EnsureAsync(_objects.Service(name), stop);
        var service = await context.Client.GetAsync<Service>(context.Namespace, name, stop);
        Clients.NodePorts[name] = service.Spec!.Ports![0].NodePort;
    }
}
