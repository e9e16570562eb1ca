using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Controllers.Revisions;
using Trireme.Controllers.Runtime;
using Trireme.Controllers.StatefulSets;

namespace Trireme.Controllers.Tests.StatefulSets;

public sealed class StatefulSetControllerTests
{
    [Fact]
    public async Task Pods_come_one_after_the_other_each_with_its_name_and_storage()
    {
        await using var harness = await StartAsync();
        var unready = new HashSet<string> { "db-1" };
        harness.Kubelet = pod =>
        {
            if (!unready.Contains(pod.Metadata.Name!))
            {
                harness.ReadyKubelet(pod);
            }
        };
        await harness.Api.CreateAsync(Set(3), harness.Token);
        await harness.UntilAsync(() => Names(harness) is ["db-0", "db-1"]);
        await harness.StaysAsync(() => Names(harness) is ["db-0", "db-1"], TimeSpan.FromSeconds(10));
        unready.Clear();
        await harness.UntilAsync(() => Status(harness) is { AvailableReplicas: 3 });

        var pod = harness.Api.Peek<Pod>(Objects.Ns, "db-2")!;
        Assert.Equal(("db-2", "db"), (pod.Spec!.Hostname, pod.Spec.Subdomain));
        Assert.Equal("db-2", pod.Metadata.Labels!["statefulset.kubernetes.io/pod-name"]);
        Assert.Equal("2", pod.Metadata.Labels["apps.kubernetes.io/pod-index"]);
        Assert.Equal("data-db-2", pod.Spec.Volumes!.Single(v => v.Name == "data").PersistentVolumeClaim!.ClaimName);
        var claim = harness.Api.Peek<PersistentVolumeClaim>(Objects.Ns, "data-db-2")!;
        Assert.Equal(new() { ["app"] = "web", ["tier"] = "fast" }, claim.Metadata.Labels!);
        Assert.Null(claim.Metadata.OwnerReferences);

        var revision = Assert.Single(harness.Api.PeekAll<ControllerRevision>()).Metadata.Name!;
        Assert.Equal(revision, pod.Metadata.Labels["controller-revision-hash"]);
        var status = Status(harness)!;
        Assert.Equal((3, 3, 3, 3, 0), (status.Replicas, status.ReadyReplicas, status.CurrentReplicas, status.UpdatedReplicas, status.CollisionCount));
        Assert.Equal((revision, revision), (status.CurrentRevision, status.UpdateRevision));
    }

    [Fact]
    public async Task A_rollout_replaces_the_highest_first_and_undoing_it_brings_the_old_revision_back()
    {
        await using var harness = await StartAsync();
        await harness.Api.CreateAsync(Set(3), harness.Token);
        await harness.UntilAsync(() => Status(harness) is { AvailableReplicas: 3 });
        var first = Assert.Single(harness.Api.PeekAll<ControllerRevision>());

        harness.Api.ClearRequests();
        await SetImageAsync(harness, "web:2");
        await harness.UntilAsync(() => IsRolledOut(harness, "web:2"));
        Assert.Equal(["db-2", "db-1", "db-0"], harness.Api.Writes.Where(w => w is { Verb: "delete", Resource: "pods" }).Select(w => w.Key.Name));
        Assert.Equal([1, 2], harness.Api.PeekAll<ControllerRevision>().Select(r => r.Revision).Order());

        // As kubectl rollout undo.
        await harness.Api.PatchAsync<StatefulSet>(Objects.Ns, "db", Patch.StrategicMerge(first.Data!.Value.Utf8), null, harness.Token);
        await harness.UntilAsync(() => IsRolledOut(harness, "web:1"));
        Assert.Equal([2, 3], harness.Api.PeekAll<ControllerRevision>().Select(r => r.Revision).Order());
        Assert.Equal(first.Metadata.Name, Status(harness)!.CurrentRevision);
        Assert.Equal(3, harness.Api.Peek<ControllerRevision>(Objects.Ns, first.Metadata.Name!)!.Revision);
    }

    [Fact]
    public async Task Below_the_partition_pods_stay_and_come_back_as_they_were()
    {
        await using var harness = await StartAsync();
        var set = Set(3);
        set.Spec!.UpdateStrategy = new StatefulSetUpdateStrategy { Type = "RollingUpdate", RollingUpdate = new RollingUpdateStatefulSetStrategy { Partition = 2 } };
        await harness.Api.CreateAsync(set, harness.Token);
        await harness.UntilAsync(() => Status(harness) is { AvailableReplicas: 3 });

        await SetImageAsync(harness, "web:2");
        await harness.UntilAsync(() => Status(harness) is { AvailableReplicas: 3, UpdatedReplicas: 1, CurrentReplicas: 2 });
        var victim = harness.Api.Peek<Pod>(Objects.Ns, "db-0")!.Metadata.Uid;
        await harness.Api.DeleteAsync<Pod>(Objects.Ns, "db-0", null, harness.Token);
        await harness.UntilAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "db-0") is { } pod && pod.Metadata.Uid != victim && pod.IsReady());
        await harness.StaysAsync(() => Images(harness) is ["web:1", "web:1", "web:2"], TimeSpan.FromSeconds(5));

        await harness.ChangeAsync<StatefulSet>("db", s => s.Spec!.UpdateStrategy!.RollingUpdate!.Partition = 0);
        await harness.UntilAsync(() => IsRolledOut(harness, "web:2"));
    }

    [Fact]
    public async Task A_broken_rollout_waits_for_a_hand_also_when_the_template_is_mended()
    {
        await using var harness = await StartAsync();
        harness.Kubelet = pod =>
        {
            if (pod.Spec!.Containers![0].Image != "broken" || pod.Metadata.DeletionTimestamp is not null)
            {
                harness.ReadyKubelet(pod);
            }
        };
        await harness.Api.CreateAsync(Set(2), harness.Token);
        await harness.UntilAsync(() => Status(harness) is { AvailableReplicas: 2 });
        await SetImageAsync(harness, "broken");
        await harness.UntilAsync(() => Images(harness) is ["web:1", "broken"]);
        await SetImageAsync(harness, "web:3");
        await harness.StaysAsync(() => Images(harness) is ["web:1", "broken"], TimeSpan.FromSeconds(10));

        await harness.Api.DeleteAsync<Pod>(Objects.Ns, "db-1", null, harness.Token);
        await harness.UntilAsync(() => IsRolledOut(harness, "web:3"));
    }

    [Fact]
    public async Task Who_is_scaled_away_takes_the_claims_along_if_the_policy_says_so()
    {
        await using var harness = await StartAsync();
        var set = Set(3);
        set.Spec!.PersistentVolumeClaimRetentionPolicy = new StatefulSetPersistentVolumeClaimRetentionPolicy { WhenDeleted = "Delete", WhenScaled = "Delete" };
        set = await harness.Api.CreateAsync(set, harness.Token);
        await harness.UntilAsync(() => Status(harness) is { AvailableReplicas: 3 });
        Assert.All(harness.Api.PeekAll<PersistentVolumeClaim>(), claim => Assert.True(OwnerReferences.IsControlledBy(claim, set)));

        var gone = harness.Api.Peek<Pod>(Objects.Ns, "db-2")!;
        await harness.ChangeAsync<StatefulSet>("db", s => s.Spec!.Replicas = 2);
        await harness.UntilAsync(() => Names(harness) is ["db-0", "db-1"]);
        Assert.True(OwnerReferences.IsControlledBy(harness.Api.Peek<PersistentVolumeClaim>(Objects.Ns, "data-db-2")!, gone));

        // No garbage collector runs here: until the claim is gone, a new pod must not get the data of the old one.
        await harness.ChangeAsync<StatefulSet>("db", s => s.Spec!.Replicas = 3);
        await harness.UntilEventAsync(e => e.Reason == "FailedCreate" && e.Message.Contains("data-db-2", StringComparison.Ordinal));
        await harness.StaysAsync(() => Names(harness) is ["db-0", "db-1"], TimeSpan.FromSeconds(5));
        harness.Api.Remove<PersistentVolumeClaim>(Objects.Ns, "data-db-2");
        await harness.UntilAsync(() => Status(harness) is { AvailableReplicas: 3 });
        Assert.True(OwnerReferences.IsControlledBy(harness.Api.Peek<PersistentVolumeClaim>(Objects.Ns, "data-db-2")!, set));
    }

    [Fact]
    public async Task A_failed_pod_is_made_anew_under_its_name_and_with_its_claim()
    {
        await using var harness = await StartAsync();
        await harness.Api.CreateAsync(Set(2), harness.Token);
        await harness.UntilAsync(() => Status(harness) is { AvailableReplicas: 2 });
        var claim = harness.Api.Peek<PersistentVolumeClaim>(Objects.Ns, "data-db-0")!.Metadata.Uid;
        var evicted = harness.Api.Peek<Pod>(Objects.Ns, "db-0")!;
        evicted.Status = new PodStatus { Phase = "Failed", Reason = "Evicted" };
        harness.Kubelet = pod =>
        {
            if (!pod.IsTerminal() || pod.Metadata.DeletionTimestamp is not null)
            {
                harness.ReadyKubelet(pod);
            }
        };
        harness.Api.Seed(evicted);

        await harness.UntilAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "db-0") is { } pod && pod.Metadata.Uid != evicted.Metadata.Uid && pod.IsReady());
        Assert.Equal(claim, harness.Api.Peek<PersistentVolumeClaim>(Objects.Ns, "data-db-0")!.Metadata.Uid);
    }

    [Fact]
    public async Task A_pod_that_waits_for_a_lost_claim_gets_another()
    {
        await using var harness = await StartAsync();
        harness.Kubelet = null;
        await harness.Api.CreateAsync(Set(1), harness.Token);
        await harness.UntilAsync(() => Names(harness) is ["db-0"]);
        await harness.StaysAsync(() => true, TimeSpan.FromSeconds(1));
        harness.Api.Remove<PersistentVolumeClaim>(Objects.Ns, "data-db-0");
        await harness.UntilAsync(() => harness.Api.Peek<PersistentVolumeClaim>(Objects.Ns, "data-db-0") is not null);
    }

    [Fact]
    public async Task Orphans_of_the_right_name_are_adopted_and_who_no_longer_matches_is_released()
    {
        await using var harness = await StartAsync();
        harness.Api.Seed(Objects.Pod("db-0"));
        harness.Api.Seed(Objects.Pod("other"));
        var set = Set(1);
        set.Spec!.VolumeClaimTemplates = null;
        set = await harness.Api.CreateAsync(set, harness.Token);
        await harness.UntilAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "db-0")?.Metadata.Labels!.GetValueOrDefault("statefulset.kubernetes.io/pod-name") == "db-0");
        Assert.Null(harness.Api.Peek<Pod>(Objects.Ns, "other")!.Metadata.OwnerReferences);

        // It is of no revision, and so it is replaced.
        await harness.UntilAsync(() => Status(harness) is { AvailableReplicas: 1, UpdatedReplicas: 1 });
        await harness.ChangeAsync<Pod>("db-0", pod => pod.Metadata.Labels!["app"] = "own");
        await harness.UntilAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "db-0")!.Metadata.OwnerReferences is null);
        await harness.UntilEventAsync(e => e.Reason == "FailedCreate" && e.Message.Contains("db-0 exists", StringComparison.Ordinal));
        harness.Api.Remove<Pod>(Objects.Ns, "db-0");
        await harness.UntilAsync(() => harness.Api.Peek<Pod>(Objects.Ns, "db-0") is { } pod && OwnerReferences.IsControlledBy(pod, set));
    }

    [Fact]
    public async Task Answers_that_are_lost_and_leaders_that_change_cost_no_pod_and_make_none_twice()
    {
        await using var harness = await StartAsync();
        var random = new Random(7);
        harness.Api.LoseAnswer = call =>
        {
            lock (random)
            {
                return call.IsWrite && random.Next(4) == 0 ? new ApiUnavailableException("lost") : null;
            }
        };
        var set = Set(4);
        set.Spec!.PodManagementPolicy = "Parallel";
        await CreateAsync();
        for (var i = 0; i < 5; i++)
        {
            await harness.UntilAsync(() => harness.Api.PeekAll<Pod>().Count >= Math.Min(i, 4));
            await harness.EndTermAsync();
            harness.StartTerm();
        }

        await harness.UntilAsync(() => Status(harness) is { AvailableReplicas: 4 });
        harness.Api.LoseAnswer = null;
        Assert.Equal(4, harness.Api.PeekAll<PersistentVolumeClaim>().Count);
        Assert.Single(harness.Api.PeekAll<ControllerRevision>());
        Assert.DoesNotContain(harness.Api.Writes, w => w is { Verb: "delete" });

        async Task CreateAsync()
        {
            try
            {
                await harness.Api.CreateAsync(set, harness.Token);
            }
            catch (ApiUnavailableException)
            {
                // It is there all the same.
            }
        }
    }

    [Fact]
    public async Task A_set_that_comes_again_takes_back_the_pods_that_it_left()
    {
        await using var harness = await StartAsync();
        await harness.Api.CreateAsync(Set(3), harness.Token);
        await harness.UntilAsync(() => Status(harness) is { AvailableReplicas: 3 });
        var before = harness.Api.PeekAll<Pod>().Select(p => p.Metadata.Uid).ToList();

        // As kubectl delete --cascade=orphan.
        harness.Api.Remove<StatefulSet>(Objects.Ns, "db");
        Orphan(harness.Api.PeekAll<ControllerRevision>());
        Orphan(harness.Api.PeekAll<Pod>());
        var set = await harness.Api.CreateAsync(Set(3), harness.Token);
        await harness.UntilAsync(() => Status(harness) is { AvailableReplicas: 3, UpdatedReplicas: 3 });
        Assert.Equal(before, harness.Api.PeekAll<Pod>().Select(p => p.Metadata.Uid));
        Assert.True(OwnerReferences.IsControlledBy(Assert.Single(harness.Api.PeekAll<ControllerRevision>()), set));

        void Orphan<T>(IEnumerable<T> objects)
            where T : class, IKubernetesObject<T>
        {
            foreach (var obj in objects)
            {
                obj.Metadata.OwnerReferences = null;
                harness.Api.Seed(obj);
            }
        }
    }

    [Fact]
    public async Task A_revision_whose_name_is_taken_gets_another()
    {
        await using var harness = new ControllerHarness();
        harness.Kubelet = harness.ReadyKubelet;
        var set = await harness.Api.CreateAsync(Set(1), harness.Token);
        var taken = "db-" + SafeNames.Encode(CanonicalJson.Hash(CanonicalJson.Of(set.Spec!.Template!), 0));
        harness.Api.Seed(new ControllerRevision { Metadata = new ObjectMeta { Namespace = Objects.Ns, Name = taken }, Data = TemplatePatch.Of(Objects.Template("other")), Revision = 1 });
        harness.Add(c => new StatefulSetController(c));
        await harness.StartAsync();

        await harness.UntilAsync(() => Status(harness) is { AvailableReplicas: 1, CollisionCount: 1 });
        Assert.NotEqual(taken, Status(harness)!.CurrentRevision);
        Assert.Equal(2, harness.Api.PeekAll<ControllerRevision>().Count);
    }

    [Fact]
    public async Task Old_revisions_are_forgotten_beyond_the_limit()
    {
        await using var harness = await StartAsync();
        var set = Set(1);
        set.Spec!.RevisionHistoryLimit = 1;
        await harness.Api.CreateAsync(set, harness.Token);
        await harness.UntilAsync(() => Status(harness) is { AvailableReplicas: 1 });
        for (var i = 2; i <= 4; i++)
        {
            await SetImageAsync(harness, $"web:{i}");
            await harness.UntilAsync(() => IsRolledOut(harness, $"web:{i}"));
        }

        await harness.UntilAsync(() => harness.Api.PeekAll<ControllerRevision>().Select(r => r.Revision).Order().ToList() is [3, 4]);
    }

    private static StatefulSet Set(int replicas)
    {
        var template = Objects.Template();
        template.Spec!.Containers![0].VolumeMounts = [new VolumeMount { Name = "data", MountPath = "/data" }];
        template.Spec.Volumes = [new Volume { Name = "data", EmptyDir = new EmptyDirVolumeSource() }, new Volume { Name = "tmp", EmptyDir = new EmptyDirVolumeSource() }];
        return new StatefulSet
        {
            Metadata = new ObjectMeta { Namespace = Objects.Ns, Name = "db" },
            Spec = new StatefulSetSpec
            {
                Replicas = replicas,
                ServiceName = "db",
                Selector = new LabelSelector { MatchLabels = Objects.Web },
                Template = template,
                VolumeClaimTemplates =
                [
                    new PersistentVolumeClaim
                    {
                        Metadata = new ObjectMeta { Name = "data", Labels = new() { ["tier"] = "fast", ["app"] = "other" } },
                        Spec = new PersistentVolumeClaimSpec
                        {
                            AccessModes = ["ReadWriteOnce"],
                            Resources = new VolumeResourceRequirements { Requests = new() { ["storage"] = "1Gi" } },
                        },
                    },
                ],
            },
        };
    }

    private static StatefulSetStatus? Status(ControllerHarness harness) =>
        harness.Api.Peek<StatefulSet>(Objects.Ns, "db") is { } set && set.Status?.ObservedGeneration == set.Metadata.Generation ? set.Status : null;

    private static List<string?> Names(ControllerHarness harness) => [.. harness.Api.PeekAll<Pod>().Select(p => p.Metadata.Name)];

    private static List<string?> Images(ControllerHarness harness) => [.. harness.Api.PeekAll<Pod>().Select(p => p.Spec!.Containers![0].Image)];

    private static bool IsRolledOut(ControllerHarness harness, string image) =>
        Status(harness) is { } status && status.CurrentRevision == status.UpdateRevision && status.AvailableReplicas == status.UpdatedReplicas
        && status.Replicas == harness.Api.Peek<StatefulSet>(Objects.Ns, "db")!.Replicas() && Images(harness).TrueForAll(i => i == image);

    private static Task SetImageAsync(ControllerHarness harness, string image) =>
        harness.ChangeAsync<StatefulSet>("db", set => set.Spec!.Template!.Spec!.Containers![0].Image = image);

    private static async Task<ControllerHarness> StartAsync()
    {
        var harness = new ControllerHarness();
        harness.Add(c => new StatefulSetController(c));
        harness.Kubelet = harness.ReadyKubelet;
        await harness.StartAsync();
        return harness;
    }
}
