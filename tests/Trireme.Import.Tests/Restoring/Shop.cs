using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Import.Reading;
using Trireme.Import.Restoring;
using Trireme.Import.Restoring.Holding;
using Trireme.Testing;
using Trireme.TestKit;

namespace Trireme.Import.Tests.Restoring;

/// <summary>A namespace of its own with the claim "data-db-0", and its backup. A bad release has the image "bad".</summary>
internal sealed class Shop : IVolumeSource, IDisposable
{
    public const string Claim = "data-db-0";
    public const string Mount = "volumes: [{name: data, persistentVolumeClaim: {claimName: data-db-0}}]";

    private static readonly string[] s_savedKinds = """
        ConfigMap Secret Service Endpoints PersistentVolumeClaim Pod ReplicaSet Deployment StatefulSet DaemonSet Job
        CronJob HorizontalPodAutoscaler NetworkPolicy RoleBinding Ingress Database Kustomization
        """.Split([' ', '\n']);

    private static int s_count;

    private readonly ApiClient _client;
    private readonly ObjectClient _objects;
    private readonly List<SavedObject> _backup = [];
    private KubernetesList<Pod>? _podsBefore;

    private Shop(TestCluster cluster)
    {
        var options = Kubeconfig.Load(cluster.Kubeconfig).ToOptions();
        _client = ApiClient.Create(options, NullLoggerFactory.Instance, TimeProvider.System, "test");
        _objects = new(_client);
    }

    public string Name { get; } = $"shop-{Interlocked.Increment(ref s_count)}";

    public IApiClient Client => _client;

    public RestoreOptions Options { get; set; } = new() { Replace = true, Timeout = Eventually.Limit };

    /// <summary>How many volumes were filled from the backup.</summary>
    public int Fills { get; private set; }

    public Func<Task> WhileFilling { get; set; } = () => Task.CompletedTask;

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    public static async Task<Shop> CreateAsync(RunningCluster running)
    {
        var shop = new Shop(running.Cluster);
        await shop.ApplyAsync("Namespace", shop.Name);
        await shop.ApplyAsync("ServiceAccount", "default");
        await shop.CreateVolumeAsync($"{shop.Name}-first", new(shop.Name, Claim));
        await shop.ApplyAsync(
            "PersistentVolumeClaim",
            Claim,
            "metadata: {labels: {tier: gold}, annotations: {trireme.dev/backup-interval: 30m}}, " + ClaimSpec
        );
        await shop.ApplyAsync("Service", "db", "spec: {selector: {app: db}, ports: [{port: 5432}]}");
        await shop.AwaitAsync("PersistentVolumeClaim", Claim, claim => claim.Status.Text("phase") == "Bound");
        return shop;
    }

    public static string ClaimSpec =>
        "spec: {accessModes: [ReadWriteMany], storageClassName: '', resources: {requests: {storage: 1Gi}}}";

    public static string PodSpec(string image, string fields = "", string container = "") =>
        $"spec: {{terminationGracePeriodSeconds: 0, containers: [{{name: main, image: {image}, {container}}}], {fields}}}";

    public static string Workload(string name, string pod, string fields = "") =>
        $"spec: {{selector: {{matchLabels: {{app: {name}}}}}, template: {{metadata: {{labels: {{app: {name}}}}}, {pod}}}, {fields}}}";

    public Task DeployDatabaseAsync(string image, string fields = "") =>
        ApplyAsync(
            "StatefulSet",
            "db",
            Workload(
                "db",
                PodSpec(image),
                $"volumeClaimTemplates: [{{metadata: {{name: data}}, {ClaimSpec}}}], {fields}"
            )
        );

    public async Task ApplyAsync(string kind, string name, string fields = "", string manager = "helm")
    {
        var body = YamlDocuments.Parse($"{{kind: {kind}, apiVersion: {ResourceOf(kind).ApiVersion}, {fields}}}");
        body.Metadata.Name = name.Split('/')[^1];
        var path = $"{PathOf(kind, name)}?fieldManager={manager}&force=true";
        using var response = await _client.SendAsync(
            HttpMethod.Patch,
            path,
            body.ToUtf8(),
            "application/apply-patch+yaml",
            Stop
        );
        await ApiReader.ReadAsync(response, Stop);
    }

    public Task EditAsync(string kind, string name, string fields) =>
        _objects.PatchAsync(PathOf(kind, name), YamlDocuments.Parse($"{{{fields}}}").Root, Stop);

    public Task DeleteAsync(string kind, string name) =>
        _objects.DeleteAsync(PathOf(kind, name), new(PropagationPolicy: "Background"), Stop);

    public Task<ApiDocument?> FindAsync(string kind, string name) =>
        _objects.Reader.FindAsync(PathOf(kind, name), Stop);

    public Task<ApiDocument?> FindHoldAsync() => FindAsync("ValidatingAdmissionPolicy", HoldPolicy.NameOf(Name));

    public Task AwaitAsync(string kind, string name, Func<ApiDocument, bool> condition) =>
        Eventually.HoldsAsync(
            async () => await FindAsync(kind, name) is { } found && condition(found),
            $"{kind} {name} is as wanted"
        );

    public async Task<List<Pod>> PodsAsync(string prefix) =>
        (await _client.ListAsync<Pod>(Name, null, Stop)).Items.FindAll(pod =>
            pod.Metadata.Name!.StartsWith(prefix, StringComparison.Ordinal)
        );

    /// <summary>Waits until a pod of that name runs the image, and returns its UID.</summary>
    public async Task<string> AwaitPodAsync(string prefix, string image)
    {
        Pod? found = null;
        await Eventually.HoldsAsync(
            async () =>
            {
                found = (await PodsAsync(prefix)).Find(pod =>
                    ImageOf(pod) == image && pod.Status?.Phase == PodPhase.Running
                );
                return found is not null;
            },
            $"{prefix} runs {image} in {Name}"
        );
        return found!.Metadata.Uid!;
    }

    public async Task BackUpAsync()
    {
        _backup.Add(new(Namespace.Resource, (await FindAsync("Namespace", Name))!));
        foreach (var resource in s_savedKinds.Select(ResourceOf))
        {
            var objects = await _objects.ListAsync(resource, Name, Stop);
            _backup.AddRange(objects.Select(item => new SavedObject(resource, item.Source)));
        }
    }

    public async Task<RestorePlan> PlanAsync(IApiClient? client = null, string? onlyKind = null)
    {
        _podsBefore ??= await _client.ListAsync<Pod>(Name, null, Stop);
        var saved = _backup.Where(one => (onlyKind ?? one.Resource.Kind) == one.Resource.Kind);
        return await new RestorePlanner(client ?? _client, this, Options).PlanAsync(saved, Stop);
    }

    public async Task<RestorePlan> RestoreAsync(IApiClient? client = null, Action<string>? progress = null)
    {
        var plan = await PlanAsync(client);
        Assert.Empty(plan.Problems);
        var report = await plan.ApplyAsync(TimeProvider.System, progress ?? (_ => { }), Stop);
        Assert.Empty(
            report.Objects.Where(item => item.Action == ImportAction.Fail).Select(item => $"{item.Name}: {item.Reason}")
        );
        return plan;
    }

    /// <summary>Replays the pods since the first plan: from the first new one on the claim, no bad one may exist.</summary>
    public async Task AssertBadReleaseNeverRanAsync()
    {
        await ApplyAsync("Pod", "end", PodSpec("end"));
        var bad = _podsBefore!.Items.Where(pod => ImageOf(pod) == "bad").ToDictionary(pod => pod.Metadata.Uid!);
        var isDataInUse = false;
        using var deadline = Eventually.Deadline();
        var since = new ListOptions { ResourceVersion = _podsBefore.Metadata.ResourceVersion };
        await foreach (var (type, pod) in _client.WatchAsync<Pod>(Name, since, deadline.Token))
        {
            if (pod.Metadata.Name == "end")
            {
                break;
            }

            if (type == WatchEventType.Deleted)
            {
                bad.Remove(pod.Metadata.Uid!);
            }
            else if (type == WatchEventType.Added)
            {
                isDataInUse |= pod.Spec!.Volumes?.Exists(volume => volume.PersistentVolumeClaim is not null) == true;
                if (ImageOf(pod) == "bad")
                {
                    bad[pod.Metadata.Uid!] = pod;
                }
            }

            Assert.Empty(isDataInUse ? bad.Values.Select(one => one.Metadata.Name) : []);
        }

        Assert.True(isDataInUse);
        var claim = (await FindAsync("PersistentVolumeClaim", Claim))!;
        Assert.Contains("restored", claim.Spec.Text("volumeName"), StringComparison.Ordinal);
        Assert.Equal("gold", claim.Metadata.GetLabel("tier"));
        Assert.Equal("30m", claim.Metadata.GetAnnotation("trireme.dev/backup-interval"));
    }

    Task<VolumeRecovery> IVolumeSource.FindAsync(
        PersistentVolumeClaim saved,
        NamespacedName target,
        CancellationToken cancellationToken
    ) => Task.FromResult(new VolumeRecovery("its backup", _ => FillAsync(target)));

    public void Dispose() => _client.Dispose();

    private static string? ImageOf(Pod pod) => pod.Spec!.Containers![0].Image;

    private static ResourceInfo ResourceOf(string kind) =>
        kind switch
        {
            "Application" => new("argoproj.io", "v1", kind, "applications", true),
            "Kustomization" => new("kustomize.toolkit.fluxcd.io", "v1", kind, "kustomizations", true),
            _ => Cluster.ResourceOf(kind),
        };

    private string PathOf(string kind, string name) =>
        name.Split('/') is [var space, var rest]
            ? ResourceOf(kind).Path(space, rest)
            : ResourceOf(kind).Path(Name, name);

    // As the product does, it returns a volume that an interrupted run has left.
    private async Task<PersistentVolume> FillAsync(NamespacedName claim)
    {
        var left = await _client.FindAsync<PersistentVolume>(null, $"{Name}-restored-{Fills}", Stop);
        var volume = left is { Spec.ClaimRef.Uid: null }
            ? left
            : await CreateVolumeAsync($"{Name}-restored-{++Fills}", claim);
        await WhileFilling();
        return volume;
    }

    private async Task<PersistentVolume> CreateVolumeAsync(string name, NamespacedName claim)
    {
        await ApplyAsync(
            "PersistentVolume",
            name,
            "spec: {accessModes: [ReadWriteMany], capacity: {storage: 1Gi}, hostPath: {path: /simulated}, "
                + $"claimRef: {{namespace: {claim.Namespace}, name: {claim.Name}}}}}"
        );
        return await _client.GetAsync<PersistentVolume>(null, name, Stop);
    }
}
