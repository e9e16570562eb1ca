using System.Net;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Api.Balancers;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Models.Rbac.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Client;
using Trireme.Cluster.Images;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Reconciling;
using Trireme.Component.Reconciling;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Reconciling;

public sealed class ObjectWatcherTests : IAsyncDisposable
{
    private const string KubeSystem = "kube-system";

    private static readonly MachineConfig s_config = new()
    {
        Name = "server-1",
        Role = MachineRole.Server,
        AdvertiseAddress = IPAddress.Parse("10.0.0.1"),
        EtcdMember = "member",
        Schedulable = false,
    };

    private readonly TestApi _api = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly string _caFile = Path.GetTempFileName();
    private Task _running = Task.CompletedTask;

    public ObjectWatcherTests() => File.WriteAllText(_caFile, "a CA bundle");

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        await _api.DisposeAsync();
        _stop.Dispose();
        File.Delete(_caFile);
    }

    [Fact]
    public async Task Deletions_and_breaking_edits_are_undone_and_other_edits_stay()
    {
        _api.Seed(
            new ConfigMap
            {
                Metadata = new() { Namespace = KubeSystem, Name = LoadBalancers.Settings },
                Data = new() { ["addresses"] = "192.0.2.7" },
            }
        );
        await StartAsync([.. new ClusterObjects(_api, _caFile).All(s_config)]);
        Assert.Empty(_api.PeekAll<IngressClass>());

        _api.Remove<ConfigMap>(KubeSystem, LoadBalancers.Settings);
        _api.Remove<StorageClass>(null, "local");
        _api.Remove<ClusterRoleBinding>(null, "system:coredns");
        _api.Seed(
            new Ingress
            {
                Metadata = new() { Namespace = "default", Name = "web" },
                Spec = new() { IngressClassName = "trireme", Rules = [new() { Host = "web.test" }] },
            }
        );
        await PatchAsync<ConfigMap>(KubeSystem, JoinMaterial.ConfigName, """{"data":{"cluster":"{"}}""");
        await PatchAsync<ConfigMap>("kube-public", "cluster-info", """{"data":{"kubeconfig":"x"}}""");
        await PatchAsync<Service>(KubeSystem, "kube-dns", """{"spec":{"selector":{"a":"b"}}}""");
        await PatchAsync<Deployment>(
            KubeSystem,
            "coredns",
            """
            {"spec":{"replicas":0,"minReadySeconds":7,
              "template":{"spec":{"containers":[{"name":"coredns","image":"x"}]}}}}
            """
        );

        await UntilAsync<ConfigMap>(KubeSystem, LoadBalancers.Settings, m => m.Data!["addresses"] == "192.0.2.7");
        await UntilAsync<StorageClass>(null, "local", _ => true);
        await UntilAsync<IngressClass>(null, "trireme", _ => true);
        await UntilAsync<ClusterRoleBinding>(null, "system:coredns", _ => true);
        await UntilAsync<ConfigMap>(KubeSystem, JoinMaterial.ConfigName, m =>
            m.Data!["cluster"] == s_config.ToClusterYaml()
        );
        await UntilAsync<ConfigMap>("kube-public", "cluster-info", m => m.Data!["kubeconfig"] != "x");
        await UntilAsync<Service>(KubeSystem, "kube-dns", s => s.Spec!.Selector!.Count == 1);
        await UntilAsync<Deployment>(KubeSystem, "coredns", d =>
            d.Spec
                is {
                    Replicas: 3,
                    MinReadySeconds: 7,
                    Template.Spec.Containers: [{ Image: TriremeImages.TriremeReference }]
                }
        );
    }

    [Fact]
    public async Task An_upgrade_keeps_what_an_operator_removed_or_replaced()
    {
        var objects = new ClusterObjects(_api, _caFile);
        Assert.False(await objects.AdoptAsync(s_config, isInit: false, _stop.Token));
        foreach (
            var manifest in JoinRoles
                .All()
                .Where(role =>
                    role.Name is not ("trireme:rollout" or "trireme:node-settings" or "trireme:automation-pause")
                )
                .Concat(ClusterDns.Manifests(s_config))
                .Append(Manifest.Of(JoinMaterial.Config(s_config)))
        )
        {
            await manifest.ApplyAsync(_api, _stop.Token);
        }

        await DefaultStorage.EnsureAsync(_api, JoinMaterial.Settings, _stop.Token);
        await ClusterDns.RenewAsync(_api, "next", _stop.Token);
        _api.Remove<StorageClass>(null, "local");
        await PatchAsync<Service>(KubeSystem, "kube-dns", """{"spec":{"selector":{"k8s-app":"mine"}}}""");

        Assert.True(await objects.AdoptAsync(s_config, isInit: false, _stop.Token));
        await StartAsync([.. objects.All(s_config)]);

        Assert.Equal(
            "services/kube-dns,storageclasses/local",
            _api.Peek<Namespace>(null, KubeSystem)!.Metadata.Annotations![OptOut.ListAnnotation]
        );
        Assert.Empty(_api.PeekAll<StorageClass>());
        Assert.Equal("mine", _api.Peek<Service>(KubeSystem, "kube-dns")!.Spec!.Selector!["k8s-app"]);
    }

    [Theory]
    [InlineData("baseline", false)]
    [InlineData("privileged", true)]
    public async Task Dns_gets_a_host_path_only_where_pod_security_admits_it(string level, bool expected)
    {
        await PatchAsync<Namespace>(
            null,
            KubeSystem,
            $$"""{"metadata":{"labels":{"pod-security.kubernetes.io/enforce":"{{level}}"} } }"""
        );
        await StartAsync([.. new ClusterObjects(_api, _caFile).All(s_config)]);
        await ClusterDns.RenewAsync(_api, "next", _stop.Token);

        var pod = _api.Peek<Deployment>(KubeSystem, "coredns")!.Spec!.Template!.Spec!;
        Assert.Equal(expected, pod.Volumes!.Exists(volume => volume.HostPath is not null));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_deleted_node_regains_its_identity_and_a_running_server_its_role(bool runsApiServer)
    {
        _api.Seed(
            new Node
            {
                Metadata = new()
                {
                    Name = s_config.Name,
                    Annotations = new() { ["fact"] = "1" },
                },
            }
        );
        await StartAsync([new OwnNode(() => s_config, "id", () => runsApiServer, ["fact"]).Required()]);

        _api.Remove<Node>(null, s_config.Name);
        _api.Seed(new Node { Metadata = new() { Name = s_config.Name } });

        await UntilAsync<Node>(null, s_config.Name, n =>
            n.Metadata.Annotations?.GetValueOrDefault(MachineIdentity.IdAnnotation) == "id"
        );
        var node = _api.Peek<Node>(null, s_config.Name)!;
        Assert.Equal("1", node.Metadata.Annotations!["fact"]);
        Assert.Equal(runsApiServer, node.Metadata.Labels!.ContainsKey(WellKnownLabels.ControlPlane));
        Assert.Equal(runsApiServer, node.Spec?.Taints is [{ Key: WellKnownLabels.ControlPlane }]);
    }

    /// <summary>Returns when each object has been reconciled once.</summary>
    private async Task StartAsync(List<RequiredObject> objects)
    {
        var time = new HeldPauses();
        _running = new ObjectWatcher(_api, time, NullLogger.Instance).RunAsync(
            () => s_config,
            _ => objects,
            _stop.Token
        );
        try
        {
            await Eventually.HoldsAsync(
                () => _api.Requests.Count(r => r.Verb == "watch") == objects.Count,
                "all are watched"
            );
        }
        finally
        {
            time.Released.SetResult();
        }
    }

    private Task<T> PatchAsync<T>(string? @namespace, string name, string json)
        where T : class, IKubernetesObject<T> =>
        _api.PatchAsync<T>(@namespace, name, Patch.StrategicMerge(Encoding.UTF8.GetBytes(json)), null, _stop.Token);

    private Task UntilAsync<T>(string? @namespace, string name, Func<T, bool> holds)
        where T : class, IKubernetesObject<T> =>
        Eventually.HoldsAsync(() => _api.Peek<T>(@namespace, name) is { } found && holds(found), $"{name} is restored");

    /// <summary>Holds all timers, so that no object gets a second round before all had their first.</summary>
    private sealed class HeldPauses : TimeProvider
    {
        public TaskCompletionSource Released { get; } = new();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(
                _ => Released.Task.ContinueWith(_ => callback(state), TaskScheduler.Default),
                null,
                dueTime,
                period
            );
    }
}
