using Trireme.Api.Documents;
using Trireme.Client.Trash;
using Trireme.Import.Reading;
using Trireme.Import.Restoring;
using Trireme.Primitives;
using Trireme.TestKit;

namespace Trireme.Import.Tests;

/// <summary>From the API server's trash and back. The tests play the controllers.</summary>
public sealed class UndeleteTests : TwoClusters
{
    private const string Claim =
        "spec: {accessModes: [ReadWriteOnce], storageClassName: local, resources: {requests: {storage: 1Gi}}";
    private const string InRelease =
        "metadata: {annotations: {meta.helm.sh/release-name: web, meta.helm.sh/release-namespace: shop}}";
    private const string Definition = """
        spec: {group: example.org, scope: Namespaced, names: {kind: Database, plural: databases}, versions: [{name: v1,
        served: true, storage: true, subresources: {status: {}},
        schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}
        """;

    private RestoreOptions _options = new() { IsUndoingDeletion = true, Timeout = TimeSpan.FromSeconds(30) };

    private Cluster Api => Source;

    [Fact]
    public async Task A_namespace_returns_as_it_was_when_it_was_deleted()
    {
        const string Balancer = "spec: {type: LoadBalancer, externalTrafficPolicy: Local, ports: [{port: 80}]}";
        await Api.ApplyAsync("ConfigMap", "earlier");
        await Api.DeleteAsync("ConfigMap", "earlier");
        await Api.ApplyAsync("Secret", "db", "stringData: {password: mine}");
        await Api.ApplyAsync("Deployment", "web", Workload());
        await Api.ApplyAsync("Service", "web", Balancer);
        var service = await Api.EditAsync(
            "Service",
            "web",
            "status: {loadBalancer: {ingress: [{ip: 192.0.2.7}]}}",
            "/status"
        );
        await CreateClaimAsync();

        await DeleteShopAsync(
            ("Secret", "db"),
            ("Deployment", "web"),
            ("Service", "web"),
            ("PersistentVolumeClaim", "data")
        );
        await Api.DeleteAsync("PersistentVolume", "pv");
        var deleted = await new TrashClient(Api.Client).ReadDeletionTimesAsync(Stop);
        var report = await UndeleteAsync("ns", "shop");

        Assert.Equal(["pv"], deleted.Keys.Where(name => deleted[name] > DateTimeOffset.UnixEpoch));
        Assert.DoesNotContain(report.Objects, item => item.Name == "earlier");
        Assert.Equal("bWluZQ==", await Api.FieldAsync("Secret", "db", "data", "password"));
        Assert.True(ApiNode.DeepEquals(service.Spec, (await Api.FindAsync("Service", "web"))!.Spec));
        Assert.Contains("192.0.2.7", await Api.FieldAsync("Service", "web", "status"), StringComparison.Ordinal);
        Assert.Equal("pv", await Api.FieldAsync("PersistentVolumeClaim", "data", "spec", "volumeName"));
        Assert.Null(await Api.FieldAsync("PersistentVolume", "pv", "spec", "claimRef", "uid"));
        Assert.Empty(await new TrashClient(Api.Client).ListVolumesAsync(Stop));

        // Helm 4 and Flux apply without force, which a field of another manager would refuse.
        await Api.ApplyAsync("Deployment", "web", Workload("containers: [{name: main, image: newer}]"));
    }

    [Fact]
    public async Task A_definition_returns_with_its_objects_their_status_and_what_they_owned()
    {
        await Api.ApplyAsync("CustomResourceDefinition", "databases.example.org", Definition);
        await Eventually.HoldsAsync(
            async () => await new ApiReader(Api.Client).FindAsync("/apis/example.org/v1/databases", Stop) is not null,
            "it is served"
        );
        var owner = await Api.ApplyAsync("Database", "orders", "spec: {size: 3}");
        await Api.EditAsync("Database", "orders", "status: {primary: orders-2, observedGeneration: 9}", "/status");
        await Api.ApplyAsync(
            "Secret",
            "generated",
            $"metadata: {{ownerReferences: [{{apiVersion: example.org/v1, kind: Database, name: orders, uid: {owner.Metadata.Uid}}}]}}"
        );
        await Api.ApplyAsync("Secret", "unrelated");
        (
            await Api.Client.SendAsync(
                HttpMethod.Delete,
                "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/databases.example.org",
                null,
                null,
                Stop
            )
        ).Dispose();
        await Eventually.HoldsAsync(
            async () => await Api.FindAsync("CustomResourceDefinition", "databases.example.org") is null,
            "it is gone"
        );
        await Api.DeleteAsync("Secret", "generated");
        await Api.DeleteAsync("Secret", "unrelated");

        // Interrupted before the Secret has its owner again, and the Database its status.
        Reject(Api, request => request.Method == "PATCH");
        await (await PlanAsync("crd", "databases.example.org")).ApplyAsync(TimeProvider.System, _ => { }, Stop);
        var created = new List<ApiDocument>
        {
            (await Api.FindAsync("Secret", "generated"))!,
            (await Api.FindAsync("Database", "orders"))!,
        };
        Reject(Api, _ => false);
        await UndeleteAsync("crd", "databases.example.org");

        Assert.Null(created[0].Metadata.OwnerReferences);
        Assert.Equal("""{"primary":"orders-2"}""", await Api.FieldAsync("Database", "orders", "status"));
        Assert.Contains(
            created[1].Metadata.Uid!,
            await Api.FieldAsync("Secret", "generated", "metadata", "ownerReferences"),
            StringComparison.Ordinal
        );
        Assert.Null(await Api.FindAsync("Secret", "unrelated"));
    }

    [Fact]
    public async Task What_another_namespace_deletes_does_not_change_a_release()
    {
        const string Claims = "annotations: {meta.helm.sh/release-name: web, meta.helm.sh/release-namespace: shop}";
        await InstallAsync("uninstalled");
        var uid = await Api.FieldAsync("ConfigMap", "settings", "metadata", "uid");
        await Api.DeleteAsync("ConfigMap", "settings");
        await Api.DeleteAsync("ClusterRole", "reader");
        await Api.DeleteAsync("Secret", "sh.helm.release.v1.web.v2");
        await Api.ApplyAsync("Namespace", "other");
        (string Name, string Metadata)[] planted =
        [
            ("record", $"labels: {{owner: helm, name: web, version: '9', status: uninstalled}}, {Claims}"),
            ("settings", Claims),
            ("owned", $"ownerReferences: [{{apiVersion: v1, kind: ConfigMap, name: settings, uid: {uid}}}]"),
        ];
        foreach (var (name, metadata) in planted)
        {
            await Api.ApplyAsync("ConfigMap", $"other/{name}", $"metadata: {{{metadata}}}");
            await Api.DeleteAsync("ConfigMap", $"other/{name}");
        }

        var deletion = await new TrashSelection(Api.Client, TimeProvider.System).FindAsync(
            new("release", "web", "shop"),
            _ => { },
            Stop
        );

        Assert.Equal(
            ["/reader", "shop/settings", "shop/sh.helm.release.v1.web.v2"],
            deletion
                .Objects.Select(item => $"{item.Document.Metadata.Namespace}/{item.Document.Metadata.Name}")
                .Order(StringComparer.Ordinal)
        );
    }

    [Fact]
    public async Task A_release_returns_deployed_and_without_what_its_upgrades_had_removed()
    {
        await Api.ApplyAsync("ConfigMap", "dropped", InRelease);
        await Api.DeleteAsync("ConfigMap", "dropped");
        await InstallAsync("uninstalled");
        await Api.DeleteAsync("ConfigMap", "settings");
        await Api.DeleteAsync("ClusterRole", "reader");
        await Api.DeleteAsync("Secret", "sh.helm.release.v1.web.v2");

        var report = await UndeleteAsync("release", "web");

        Assert.Equal(
            ["reader", "settings", "sh.helm.release.v1.web.v2"],
            report.Objects.Select(item => item.Name).Order()
        );
        Assert.Equal(
            "deployed",
            await Api.FieldAsync("Secret", "sh.helm.release.v1.web.v2", "metadata", "labels", "status")
        );
    }

    [Theory]
    [InlineData("other/extra", "{kind: ConfigMap, metadata: {name: extra, namespace: other}}")]
    [InlineData("shop/extra", "{kind: List, items: [{kind: ConfigMap, metadata: {name: extra}}]}")]
    public async Task A_release_returns_with_its_objects_in_lists_and_in_other_namespaces(string name, string manifest)
    {
        await Api.ApplyAsync("Namespace", "other");
        await InstallAsync("uninstalled", more: $"---\n{manifest}\n");
        await Api.ApplyAsync("ConfigMap", name, InRelease);
        await Api.DeleteAsync("ConfigMap", name);
        await Api.DeleteAsync("Secret", "sh.helm.release.v1.web.v2");

        await UndeleteAsync("release", "web");

        Assert.NotNull(await Api.FindAsync("ConfigMap", name));
    }

    [Fact]
    public async Task Records_of_a_release_in_another_namespace_do_not_return_without_its_objects()
    {
        await InstallAsync("uninstalled", target: "other");
        await Api.DeleteAsync("Secret", "sh.helm.release.v1.web.v2");

        var error = await Assert.ThrowsAsync<ConfigurationException>(() => PlanAsync("release", "web"));

        Assert.Contains("has only its records in shop", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_copy_takes_nothing_from_the_original()
    {
        await InstallAsync("deployed");
        await Api.ApplyAsync("Service", "web", "spec: {type: NodePort, ports: [{port: 80, nodePort: 30080}]}");
        await Api.ApplyAsync("Ingress", "web", "spec: {defaultBackend: {service: {name: web, port: {number: 80}}}}");
        await Api.ApplyAsync("CronJob", "mail", $"spec: {{schedule: '@daily', jobTemplate: {{{JobSpec}}}}}");
        (string Kind, string Name)[] names =
        [
            ("Namespace", "shop"),
            ("ConfigMap", "settings"),
            ("Secret", "sh.helm.release.v1.web.v2"),
            ("Service", "web"),
            ("Ingress", "web"),
            ("CronJob", "mail"),
        ];
        var saved = new List<SavedObject>();
        foreach (var (kind, name) in names)
        {
            saved.Add(new(Cluster.ResourceOf(kind), (await Api.FindAsync(kind, name))!));
        }

        var planner = new RestorePlanner(
            Api.Client,
            new KeptVolumes(Api.Client, TimeProvider.System),
            new() { Move = ("shop", "copy") }
        );
        var report = await (await planner.PlanAsync(saved, Stop)).ApplyAsync(TimeProvider.System, _ => { }, Stop);

        Assert.DoesNotContain(report.Objects, item => item.Action == ImportAction.Fail);
        Assert.Null(await Api.FindAsync("Ingress", "copy/web"));
        Assert.Equal("true", await Api.FieldAsync("CronJob", "copy/mail", "spec", "suspend"));
        Assert.Equal(
            "copy",
            await Api.FieldAsync(
                "ConfigMap",
                "copy/settings",
                "metadata",
                "annotations",
                "meta.helm.sh/release-namespace"
            )
        );

        // Uninstalling the copy deletes what its manifest names.
        var manifest = new HelmRecord((await Api.FindAsync("Secret", "copy/sh.helm.release.v1.web.v2"))!).Manifest;
        Assert.Equal(
            [("settings", "copy")],
            manifest.Select(document => (document.Metadata.Name, document.Metadata.Namespace))
        );
    }

    [Fact]
    public async Task A_claim_never_returns_empty_or_in_place_of_another_unless_the_user_says_so()
    {
        await CreateClaimAsync();
        await Api.DeleteAsync("PersistentVolumeClaim", "data");
        await Api.DeleteAsync("PersistentVolume", "pv");
        await Api.ApplyAsync("PersistentVolumeClaim", "data", Claim + "}");
        Assert.Contains(
            "exists with another volume",
            Assert.Single((await PlanAsync("pvc", "data")).Problems),
            StringComparison.Ordinal
        );

        _options = _options with { Replace = true };
        await Api.EditAsync(
            "PersistentVolumeClaim",
            "data",
            "metadata: {finalizers: null, annotations: {trireme.dev/deletion-protection: 'true'}}"
        );
        Assert.Contains(
            "protected",
            Assert.Single((await PlanAsync("pvc", "data")).Problems),
            StringComparison.Ordinal
        );

        await Api.EditAsync("PersistentVolumeClaim", "data", "metadata: {annotations: null}");
        var plan = await PlanAsync("pvc", "data");
        await new TrashClient(Api.Client).TryTakeVolumeAsync("pv", Stop);
        Assert.Contains(
            "not in the trash",
            Assert.Single((await PlanAsync("pvc", "data")).Problems),
            StringComparison.Ordinal
        );

        // Its node has begun to erase the data since the plan.
        await Assert.ThrowsAsync<ConfigurationException>(() => plan.ApplyAsync(TimeProvider.System, _ => { }, Stop));
        Assert.False((await Api.FindAsync("PersistentVolumeClaim", "data"))!.Metadata.IsTerminating);
    }

    [Fact]
    public async Task A_repeated_run_does_not_take_the_replaced_claim_for_the_deleted_one()
    {
        await CreateClaimAsync();
        await Api.DeleteAsync("PersistentVolumeClaim", "data");
        await Api.DeleteAsync("PersistentVolume", "pv");
        await Api.ApplyAsync("PersistentVolumeClaim", "data", Claim + ", volumeName: empty}");
        await Api.EditAsync("PersistentVolumeClaim", "data", "metadata: {finalizers: null}");
        _options = _options with { Replace = true };

        Reject(Api, request =>
            request.Method == "POST" && request.Path.Value!.EndsWith("claims", StringComparison.Ordinal)
        );
        await (await PlanAsync("pvc", "data")).ApplyAsync(TimeProvider.System, _ => { }, Stop);
        Reject(Api, _ => false);
        await UndeleteAsync("pvc", "data");

        Assert.Equal("pv", await Api.FieldAsync("PersistentVolumeClaim", "data", "spec", "volumeName"));
    }

    [Fact]
    public async Task A_claim_that_something_else_creates_meanwhile_is_a_failure()
    {
        await CreateClaimAsync();
        await Api.DeleteAsync("PersistentVolumeClaim", "data");
        await Api.DeleteAsync("PersistentVolume", "pv");
        var plan = await PlanAsync("pvc", "data");
        await Api.ApplyAsync("PersistentVolumeClaim", "data", Claim + ", volumeName: empty}");

        var report = await plan.ApplyAsync(TimeProvider.System, _ => { }, Stop);

        Assert.Contains("WITHOUT the restored data", Entry(report, "data").Reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_period_brings_back_the_last_version_of_each_name()
    {
        foreach (var (name, version) in new[] { ("a", "old"), ("b", "old"), ("a", "new"), ("b", "new") })
        {
            await Api.ApplyAsync("ConfigMap", name, $"data: {{version: {version}}}");
            await Api.DeleteAsync("ConfigMap", name);
        }

        foreach (var query in new DeletionQuery[] { new("cm", "a", null), new("namespace", "shop", null) })
        {
            var found = await new TrashSelection(Api.Client, TimeProvider.System).FindAsync(
                query with
                {
                    Since = DateTimeOffset.UnixEpoch,
                },
                _ => { },
                Stop
            );
            Assert.Equal(["new", "new"], found.Entries.Select(entry => entry.Document.Root.Text("data", "version")));
        }
    }

    [Fact]
    public async Task A_workload_does_not_start_without_its_claim()
    {
        await CreateClaimAsync();
        await Api.ApplyAsync("StatefulSet", "db", Workload());
        await DeleteShopAsync(("StatefulSet", "db"), ("PersistentVolumeClaim", "data"));
        await Api.DeleteAsync("PersistentVolume", "pv");

        Reject(Api, request =>
            request.Method == "POST" && request.Path.Value!.EndsWith("claims", StringComparison.Ordinal)
        );
        await (await PlanAsync("namespace", "shop")).ApplyAsync(TimeProvider.System, _ => { }, Stop);
        Assert.Null(await Api.FindAsync("StatefulSet", "db"));

        Reject(Api, _ => false);
        await UndeleteAsync("namespace", "shop");
        Assert.Equal("pv", await Api.FieldAsync("PersistentVolumeClaim", "data", "spec", "volumeName"));
    }

    [Fact]
    public async Task A_finished_Job_returns_finished_and_can_never_start()
    {
        const string Status = """
            status: {succeeded: 1, startTime: '2027-01-01T00:00:00Z', completionTime: '2027-01-01T00:00:09Z',
            conditions: [{type: SuccessCriteriaMet, status: 'True'}, {type: Complete, status: 'True'}]}
            """;
        await Api.ApplyAsync("Job", "migrate", JobSpec);
        var saved = await Api.EditAsync("Job", "migrate", Status, "/status");
        await DeleteShopAsync(("Job", "migrate"));

        Reject(Api, request => request.Method == "PATCH");
        await (await PlanAsync("namespace", "shop")).ApplyAsync(TimeProvider.System, _ => { }, Stop);
        Assert.Equal("true", await Api.FieldAsync("Job", "migrate", "spec", "suspend"));

        Reject(Api, _ => false);
        await UndeleteAsync("namespace", "shop");
        Assert.True(ApiNode.DeepEquals(saved.Status, (await Api.FindAsync("Job", "migrate"))!.Status));
        Assert.Equal("false", await Api.FieldAsync("Job", "migrate", "spec", "suspend"));
    }

    [Fact]
    public async Task What_exists_again_is_kept_unless_it_is_to_be_replaced()
    {
        await Api.ApplyAsync("ConfigMap", "settings", "data: {mode: saved}");
        await Api.DeleteAsync("ConfigMap", "settings");
        await Api.ApplyAsync("ConfigMap", "settings", "data: {mode: newer, extra: x}");

        Assert.Equal(ImportAction.Keep, Entry(await UndeleteAsync("cm", "settings"), "settings").Action);
        _options = _options with { Replace = true };
        await UndeleteAsync("configmap", "settings");
        Assert.Equal("""{"mode":"saved"}""", await Api.FieldAsync("ConfigMap", "settings", "data"));
    }

    private async Task InstallAsync(string status, string more = "", string target = "shop")
    {
        const string Manifest =
            "kind: ConfigMap\nmetadata: {name: settings, namespace: shop}\n---\nkind: ClusterRole\nmetadata: {name: reader}\n";
        var release = new ApiObject
        {
            ["namespace"] = target,
            ["manifest"] = Manifest + more,
            ["info"] = new ApiObject { ["status"] = status },
        };
        await Api.ApplyAsync("ConfigMap", "settings", InRelease);
        await Api.ApplyAsync("ClusterRole", "reader", InRelease);
        await Api.ApplyAsync(
            "Secret",
            "sh.helm.release.v1.web.v2",
            $"metadata: {{labels: {{owner: helm, name: web, version: '2', status: {status}}}}}, stringData: {{release: '{Convert.ToBase64String(release.ToUtf8())}'}}"
        );
    }

    private async Task CreateClaimAsync()
    {
        var claim = await Api.ApplyAsync("PersistentVolumeClaim", "data", Claim + ", volumeName: pv}");
        await Api.ApplyAsync(
            "PersistentVolume",
            "pv",
            $$$"""
            spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, storageClassName: local, persistentVolumeReclaimPolicy: Delete,
            csi: {driver: {{{Trireme.Api.Volumes.ReplicatedStorage.Driver}}}, volumeHandle: x}, claimRef: {namespace: shop, name: data, uid: {{{claim.Metadata.Uid}}} }}
            """
        );
    }

    private async Task DeleteShopAsync(params (string Kind, string Name)[] contents)
    {
        await Api.DeleteAsync("Namespace", "shop");
        foreach (var (kind, name) in contents)
        {
            await Api.DeleteAsync(kind, name);
        }

        var emptied = (await Api.FindAsync("Namespace", "shop"))!;
        emptied["spec"] = new ApiObject();
        using var response = await Api.Client.SendAsync(
            HttpMethod.Put,
            "/api/v1/namespaces/shop/finalize",
            emptied.ToUtf8(),
            "application/json",
            Stop
        );
        await ApiReader.ReadAsync(response, Stop);
    }

    private async Task<RestorePlan> PlanAsync(string kind, string name)
    {
        var deletion = await new TrashSelection(Api.Client, TimeProvider.System)
        {
            Timeout = _options.Timeout,
        }.FindAsync(new(kind, name, null), _ => { }, Stop);
        return await new RestorePlanner(
            Api.Client,
            new KeptVolumes(Api.Client, TimeProvider.System),
            _options
        ).PlanAsync(deletion.Objects, Stop);
    }

    private async Task<ImportReport> UndeleteAsync(string kind, string name)
    {
        var plan = await PlanAsync(kind, name);
        Assert.Empty(plan.Problems);
        var report = await plan.ApplyAsync(TimeProvider.System, _ => { }, Stop);
        Assert.Empty(report.Objects.Where(item => item.Action == ImportAction.Fail).Select(item => item.Reason));
        return report;
    }
}
