using Trireme.Client;
using Trireme.Import.Reading;
using Trireme.Import.Restoring;
using Trireme.Import.Restoring.Holding;
using Trireme.Primitives;
using Trireme.TestKit;
using static Trireme.Import.Tests.Restoring.Shop;

namespace Trireme.Import.Tests.Restoring;

/// <summary>A bad release never runs on restored data, whatever the controllers do meanwhile.</summary>
public sealed class RestoreOrderTests(RunningCluster running) : IClassFixture<RunningCluster>
{
    private const string CallsDatabase = "env: [{name: URL, value: 'postgres://db:5432/shop'}]";
    private const string ReadsCode = "envFrom: [{configMapRef: {name: code}}]";
    private const string Checking = "Checking that only the saved release can start";

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("")]
    [InlineData("updateStrategy: {type: RollingUpdate}")]
    [InlineData("updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1}}")]
    public async Task A_StatefulSet_returns_with_its_saved_template_and_its_claim_with_its_metadata(string strategy)
    {
        using var shop = await CreateAsync(running);
        await shop.DeployDatabaseAsync("good", strategy);
        await shop.AwaitPodAsync("db-0", "good");
        await shop.BackUpAsync();
        await ReleaseBadDatabaseAsync(shop);

        var plan = await shop.RestoreAsync();

        await shop.AwaitPodAsync("db-0", "good");
        await shop.AssertBadReleaseNeverRanAsync();
        Assert.Empty(plan.Holds);
        Assert.Null(await shop.FindHoldAsync());
    }

    [Theory]
    [InlineData("Deployment", Mount)]
    [InlineData("Deployment", "")]
    [InlineData("DaemonSet", Mount)]
    [InlineData("DaemonSet", "")]
    public async Task No_pod_of_a_later_template_outlasts_the_restore(string kind, string volumes)
    {
        // So the controller does not replace the pods by itself in time.
        var slowly = kind == "DaemonSet" ? "updateStrategy: {type: OnDelete}" : "minReadySeconds: 500";
        using var shop = await CreateBackedUpAsync(async shop =>
        {
            await shop.ApplyAsync(kind, "web", Workload("web", PodSpec("good", volumes), slowly));
            await shop.AwaitPodAsync("web", "good");
        });
        await shop.ApplyAsync(kind, "web", Workload("web", PodSpec("bad", volumes)));
        await shop.AwaitAsync(kind, "web", IsRolledOut);

        await shop.RestoreAsync();

        await shop.AwaitPodAsync("web", "good");
        await shop.AwaitPodAsync("db-0", "good");
        await shop.AssertBadReleaseNeverRanAsync();
    }

    [Fact]
    public async Task Newer_workloads_that_could_reach_the_data_stay_stopped_and_unrelated_ones_keep_running()
    {
        using var shop = await CreateBackedUpAsync(async shop =>
        {
            await shop.ApplyAsync("ConfigMap", "code", "data: {script: good}");
            await shop.ApplyAsync("Deployment", "web", Workload("web", PodSpec("web", "", ReadsCode)));
            await shop.ApplyAsync("Deployment", "docs", Workload("docs", PodSpec("docs")));
            await shop.ApplyAsync("Pod", "tool", PodSpec("tool", Mount));
        });
        await shop.ApplyAsync("ConfigMap", "code", "data: {script: bad}");
        await shop.ApplyAsync("Job", "migrate", $"spec: {{template: {{{PodSpec("bad", "restartPolicy: Never")}}}}}");
        await shop.ApplyAsync("Deployment", "worker", Workload("worker", PodSpec("bad", "", CallsDatabase)));
        await shop.ApplyAsync("Pod", "debug", PodSpec("bad", Mount));
        await shop.ApplyAsync("Deployment", "blog", Workload("blog", PodSpec("blog")));
        await shop.AwaitPodAsync("migrate", "bad");
        await shop.AwaitPodAsync("worker", "bad");
        var (web, docs, blog) = (await Runs("web"), await Runs("docs"), await Runs("blog"));

        var plan = await shop.RestoreAsync();

        AssertHas(plan.Holds, "Job migrate", "Deployment worker", HoldPolicy.ReleaseCommand(shop.Name));

        // As an autoscaler would.
        await shop.EditAsync("Deployment", "worker", "spec: {replicas: 3}");
        await shop.AwaitAsync("Deployment", "worker", worker => worker.HasCondition("ReplicaFailure"));
        await shop.AwaitPodAsync("db-0", "good");
        await Runs("tool");
        await shop.AssertBadReleaseNeverRanAsync();
        Assert.NotEqual(web, await Runs("web"));
        Assert.Equal((docs, blog), (await Runs("docs"), await Runs("blog")));
        AssertHas(
            plan.Effects.Stops,
            "/migrate: is newer",
            "/worker: is newer",
            "/debug: is DELETED",
            "/web: restarts"
        );
        AssertHas(plan.Effects.WillAct, "/blog: is newer than the saved data, and keeps running");

        Task<string> Runs(string name) => shop.AwaitPodAsync(name, name);
    }

    [Fact]
    public async Task A_CronJob_loses_the_Job_of_its_later_template()
    {
        using var shop = await CreateBackedUpAsync(shop => shop.ApplyAsync("CronJob", "clean", Schedule("good")));
        await shop.ApplyAsync("CronJob", "clean", Schedule("bad"));
        await shop.ApplyAsync("Job", "clean-1", $"{await OwnedByAsync(shop, "CronJob", "clean")}, {Job("bad")}");
        await shop.AwaitPodAsync("clean-1", "bad");

        var plan = await shop.RestoreAsync();

        Assert.Null(await shop.FindAsync("Job", "clean-1"));
        AssertHas(plan.Effects.WillAct, "/clean: runs on its schedule");
        await shop.AwaitPodAsync("db-0", "good");
        await shop.AssertBadReleaseNeverRanAsync();

        static string Job(string image) => $"spec: {{template: {{{PodSpec(image, "restartPolicy: Never")}}}}}";
        static string Schedule(string image) => $"spec: {{schedule: '@yearly', jobTemplate: {{{Job(image)}}}}}";
    }

    [Fact]
    public async Task An_operator_creates_neither_its_claim_nor_its_pod_until_it_has_its_saved_resource()
    {
        using var shop = await CreateAsync(running);
        await shop.ApplyAsync("Database", "main", "spec: {image: good}");
        await shop.BackUpAsync();
        await shop.ApplyAsync("Database", "main", "spec: {image: bad}");
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(Stop);
        var theOperator = OperateAsync(shop, ended.Token);
        await shop.AwaitPodAsync("main-1", "bad");

        await shop.RestoreAsync();

        await shop.AwaitPodAsync("main-1", "good");
        await ended.CancelAsync();
        await theOperator;
        await shop.AssertBadReleaseNeverRanAsync();
    }

    [Fact]
    public async Task A_restore_that_is_killed_at_any_write_is_safe_and_the_same_command_finishes_it()
    {
        // Each batch runs side by side, until one holds a restore that needed no more writes.
        for (var (first, wereAllKilled) = (0, true); wereAllKilled; first += 8)
        {
            var killed = await Task.WhenAll(Enumerable.Range(first, 8).Select(KillAndRepeatAsync));
            wereAllKilled = killed.All(wasKilled => wasKilled);
            Assert.True(wereAllKilled || first > 0);
        }

        async Task<bool> KillAndRepeatAsync(int writes)
        {
            using var shop = await CreateBackedUpAsync(async shop =>
            {
                await shop.ApplyAsync("Deployment", "web", Workload("web", PodSpec("good"), "minReadySeconds: 500"));
                await shop.AwaitPodAsync("web", "good");
                await shop.ApplyAsync("ConfigMap", "code", "data: {script: good}");
                await shop.ApplyAsync("Deployment", "api", Workload("api", PodSpec("api", "", ReadsCode)));
            });
            await shop.ApplyAsync("ConfigMap", "code", "data: {script: bad}");
            var reader = await shop.AwaitPodAsync("api", "api");
            await shop.ApplyAsync("Deployment", "web", Workload("web", PodSpec("bad"), "minReadySeconds: 500"));
            await shop.AwaitPodAsync("web", "bad");
            await ReleaseBadDatabaseAsync(shop);

            var error = await Record.ExceptionAsync(() => shop.RestoreAsync(KilledClient.After(writes, shop.Client)));
            if (error is not null)
            {
                Assert.IsAssignableFrom<OperationCanceledException>(error);
                var isHeld = await shop.FindHoldAsync() is not null;
                await shop.RestoreAsync();
                Assert.True(!isHeld || shop.Fills == 1, "a volume that is in place is not filled again");
            }

            await shop.AwaitPodAsync("db-0", "good");
            await shop.AssertBadReleaseNeverRanAsync();
            Assert.NotEqual(reader, await shop.AwaitPodAsync("api", "api"));
            await shop.DeleteAsync("Namespace", shop.Name);
            return error is not null;
        }
    }

    [Fact]
    public async Task An_unfinished_restore_says_so_refuses_other_restores_and_can_be_abandoned()
    {
        using var shop = await CreateBackedUpAsync();
        var plan = await shop.PlanAsync();
        await Assert.ThrowsAsync<OperationCanceledException>(() =>
            plan.ApplyAsync(TimeProvider.System, step => KillAt(Checking, step), Stop)
        );

        AssertHas(plan.Holds, "unfinished", HoldPolicy.ReleaseCommand(shop.Name));
        var refusal = await Assert.ThrowsAsync<ApiException>(() => shop.ApplyAsync("Pod", "mine", PodSpec("x", Mount)));
        Assert.Contains(HoldPolicy.ReleaseCommand(shop.Name), refusal.Message, StringComparison.Ordinal);
        shop.Options = shop.Options with { SavedAt = DateTimeOffset.MaxValue };
        AssertHas((await shop.PlanAsync()).Problems, "taken during an unfinished restore");

        await shop.DeleteAsync("ValidatingAdmissionPolicy", HoldPolicy.NameOf(shop.Name));
        await shop.DeleteAsync("ValidatingAdmissionPolicyBinding", HoldPolicy.NameOf(shop.Name));
        await shop.AwaitPodAsync("db-0", "good");

        static void KillAt(string wanted, string step) =>
            new CancellationToken(step == wanted).ThrowIfCancellationRequested();
    }

    [Fact]
    public async Task Nothing_stops_before_the_volumes_are_full()
    {
        using var shop = await CreateBackedUpAsync();
        var before = await shop.AwaitPodAsync("db-0", "good");
        shop.WhileFilling = () => throw new ConfigurationException("The target is down");

        await Assert.ThrowsAsync<ConfigurationException>(() => shop.RestoreAsync());

        Assert.Null(await shop.FindHoldAsync());
        Assert.Equal(before, await shop.AwaitPodAsync("db-0", "good"));
    }

    [Fact]
    public async Task A_release_that_is_applied_while_a_lost_claim_is_filled_does_not_take_its_volume()
    {
        using var shop = await CreateBackedUpAsync();
        await shop.DeleteAsync("StatefulSet", "db");
        await shop.DeleteAsync("PersistentVolumeClaim", Claim);
        await Eventually.HoldsAsync(
            async () => await shop.FindAsync("PersistentVolumeClaim", Claim) is null,
            "it is gone"
        );
        shop.WhileFilling = async () =>
        {
            await shop.DeployDatabaseAsync("bad");
            await shop.AwaitAsync("StatefulSet", "db", StaleRevisions.IsObserved);
        };

        await shop.RestoreAsync();

        await shop.AwaitPodAsync("db-0", "good");
        await shop.AssertBadReleaseNeverRanAsync();
    }

    [Fact]
    public async Task A_pending_claim_that_takes_the_restored_volume_keeps_it()
    {
        using var shop = await CreateBackedUpAsync();
        await ReleaseBadDatabaseAsync(shop);
        await shop.DeleteAsync("PersistentVolumeClaim", Claim);
        await shop.DeleteAsync("Pod", "db-0");
        await shop.AwaitAsync("PersistentVolumeClaim", Claim, claim => claim.Status.Text("phase") == "Pending");
        await shop.AwaitAsync("Pod", "db-0", pod => pod.Status.Text("phase") == "Pending");
        shop.WhileFilling = () =>
            shop.AwaitAsync("PersistentVolumeClaim", Claim, claim => claim.Status.Text("phase") == "Bound");

        await shop.RestoreAsync();

        await shop.AwaitPodAsync("db-0", "good");
        await shop.AssertBadReleaseNeverRanAsync();
    }

    [Fact]
    public async Task A_release_that_an_unknown_tool_applies_again_fails_the_check_and_does_not_start()
    {
        using var shop = await CreateBackedUpAsync();
        await ReleaseBadDatabaseAsync(shop);
        var plan = await shop.PlanAsync();

        var report = await plan.ApplyAsync(
            TimeProvider.System,
            At(Checking, () => shop.DeployDatabaseAsync("bad")),
            Stop
        );

        var failed = Assert.Single(report.Objects, item => item.Action == ImportAction.Fail);
        Assert.Contains("changed it again", failed.Reason, StringComparison.Ordinal);
        AssertHas(plan.Holds, "unfinished");
        await shop.RestoreAsync();
        await shop.AwaitPodAsync("db-0", "good");
        await shop.AssertBadReleaseNeverRanAsync();
    }

    [Fact]
    public async Task Argo_CD_must_be_paused_until_the_end_and_so_must_the_application_that_manages_it()
    {
        const string Paused = "metadata: {annotations: {argocd.argoproj.io/skip-reconcile: 'true'}}";
        using var shop = await CreateBackedUpAsync();
        var (app, root) = ($"default/{shop.Name}", $"default/root-{shop.Name}");
        await shop.ApplyAsync("Application", app, Application(shop.Name));
        await shop.ApplyAsync(
            "Application",
            root,
            $"{Application("default")}, status: {{resources: [{{kind: Application, namespace: default, name: {shop.Name}}}]}}"
        );
        await ReleaseBadDatabaseAsync(shop);

        AssertHas(
            (await shop.PlanAsync()).Problems,
            $"kubectl annotate applications.argoproj.io {shop.Name} -n default --overwrite argocd.argoproj.io/skip-reconcile=true",
            $"Application {root} would undo"
        );
        await shop.EditAsync("Application", root, Paused);
        await shop.EditAsync("Application", app, Paused);
        var resume = At(Checking, () => shop.EditAsync("Application", app, "metadata: {annotations: null}"));
        await Assert.ThrowsAsync<ConfigurationException>(() => shop.RestoreAsync(progress: resume));
        AssertHas((await shop.PlanAsync()).Problems, $"Application {app} would undo");
        await shop.EditAsync("Application", app, Paused);
        AssertHas((await shop.RestoreAsync()).Effects.WillAct, "stays paused");

        static string Application(string space) =>
            $"spec: {{destination: {{name: in-cluster, namespace: {space}}}, syncPolicy: {{automated: {{selfHeal: true}}}}}}";
    }

    [Fact]
    public async Task The_restore_does_not_resume_a_Kustomization_in_its_own_namespace()
    {
        using var shop = await CreateBackedUpAsync(shop =>
            shop.ApplyAsync("Kustomization", "app", $"spec: {{targetNamespace: {shop.Name}}}")
        );
        await ReleaseBadDatabaseAsync(shop);
        AssertHas((await shop.PlanAsync()).Problems, "kubectl patch kustomizations.kustomize.toolkit.fluxcd.io app");

        await shop.EditAsync("Kustomization", "app", "spec: {suspend: true}");
        await shop.RestoreAsync();

        Assert.True((await shop.FindAsync("Kustomization", "app"))!.Spec!.GetBoolean("suspend"));
    }

    [Fact]
    public async Task A_GitOps_tool_in_another_cluster_needs_the_users_word()
    {
        using var shop = await CreateBackedUpAsync(shop => shop.ApplyAsync("ConfigMap", "code", "data: {a: good}"));
        await shop.ApplyAsync("ConfigMap", "code", "data: {a: bad}", "argocd-controller");

        AssertHas((await shop.PlanAsync()).Problems, "--ignore-gitops");
        Assert.Empty((await With(shop, shop.Options with { IgnoreGitOps = true })).Problems);
    }

    [Fact]
    public async Task Without_replace_a_later_release_does_not_get_a_lost_claim_unless_the_user_says_so()
    {
        using var shop = await CreateBackedUpAsync();
        await shop.DeployDatabaseAsync("bad", "replicas: 0");
        await shop.DeleteAsync("PersistentVolumeClaim", Claim);
        await Eventually.HoldsAsync(
            async () => await shop.FindAsync("PersistentVolumeClaim", Claim) is null,
            "it is gone"
        );

        AssertHas((await With(shop, new())).Problems, "StatefulSet db in", "--start-newer");
        Assert.Empty((await With(shop, new() { StartNewer = true })).Problems);
    }

    [Fact]
    public async Task A_restore_of_one_claim_names_what_will_run_on_it_and_stops_an_unfinished_Job()
    {
        using var shop = await CreateBackedUpAsync();
        await shop.ApplyAsync(
            "Job",
            "migrate",
            $"spec: {{template: {{{PodSpec("bad", $"restartPolicy: Never, {Mount}")}}}}}"
        );
        await shop.AwaitPodAsync("migrate", "bad");

        var plan = await shop.PlanAsync(onlyKind: "PersistentVolumeClaim");
        await plan.ApplyAsync(TimeProvider.System, _ => { }, Stop);

        AssertHas(plan.Effects.Stops, "/db: stops until its claims are restored, and then runs on them AS IT IS NOW");
        AssertHas(plan.Holds, "Job migrate");
        await shop.AwaitPodAsync("db-0", "good");
        await shop.AssertBadReleaseNeverRanAsync();
    }

    [Fact]
    public async Task A_webhook_that_the_stopped_pods_serve_is_named_before_anything_stops()
    {
        using var shop = await CreateBackedUpAsync(shop => shop.ApplyAsync("Database", "main", "spec: {size: 1}"));
        await shop.ApplyAsync("Database", "main", "spec: {size: 2}");
        await shop.ApplyAsync(
            "ValidatingWebhookConfiguration",
            shop.Name,
            $$"""
            webhooks: [{name: db.example.org, sideEffects: None, admissionReviewVersions: [v1],
            clientConfig: {service: {namespace: {{shop.Name}}, name: db} },
            namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: {{shop.Name}} } },
            rules: [{apiGroups: [example.org], apiVersions: [v1], operations: [UPDATE], resources: [databases]}]}]
            """
        );

        AssertHas((await shop.PlanAsync()).Problems, $"kubectl patch validatingwebhookconfigurations {shop.Name}");
    }

    internal static void AssertHas(IEnumerable<string> lines, params string[] texts) =>
        Assert.All(texts, text => Assert.Contains(text, string.Join('\n', lines), StringComparison.Ordinal));

    private static Action<string> At(string wanted, Func<Task> change) =>
        step => (step == wanted ? Task.Run(change) : Task.CompletedTask).GetAwaiter().GetResult();

    private static async Task<RestorePlan> With(Shop shop, RestoreOptions options)
    {
        (var usual, shop.Options) = (shop.Options, options);
        var plan = await shop.PlanAsync();
        shop.Options = usual;
        return plan;
    }

    private static bool IsRolledOut(Api.Documents.ApiDocument workload)
    {
        var status = workload.Status;
        var (updated, all) =
            workload.Kind == "DaemonSet"
                ? (status?.GetInt32("updatedNumberScheduled"), status?.GetInt32("numberReady"))
                : (status?.GetInt32("updatedReplicas"), status?.GetInt32("replicas"));
        var isCurrent = status.Text("currentRevision") == status.Text("updateRevision");
        return StaleRevisions.IsObserved(workload)
            && updated == (workload.Kind == "DaemonSet" ? 3 : 1)
            && updated == all
            && isCurrent;
    }

    private static async Task ReleaseBadDatabaseAsync(Shop shop)
    {
        await shop.DeployDatabaseAsync("bad", "updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}");
        await shop.AwaitPodAsync("db-0", "bad");
        await shop.AwaitAsync("StatefulSet", "db", IsRolledOut);
    }

    private static async Task<string> OwnedByAsync(Shop shop, string kind, string name)
    {
        var owner = (await shop.FindAsync(kind, name))!;
        return "metadata: {ownerReferences: [{controller: true, "
            + $"apiVersion: {owner.ApiVersion}, kind: {kind}, name: {name}, uid: {owner.Metadata.Uid}}}]}}";
    }

    // Like CloudNativePG, it creates a claim and a pod whenever they are missing.
    private static async Task OperateAsync(Shop shop, CancellationToken ended)
    {
        var owned = await OwnedByAsync(shop, "Database", "main");
        await Eventually.HoldsAsync(
            async () =>
            {
                var wanted = (await shop.FindAsync("Database", "main"))!;
                await CreateAsync("PersistentVolumeClaim", Claim, ClaimSpec);
                await CreateAsync("Pod", "main-1", $"{owned}, {PodSpec(wanted.Spec.Text("image"), Mount)}");
                return ended.IsCancellationRequested;
            },
            "the test ends"
        );

        async Task CreateAsync(string kind, string name, string fields)
        {
            try
            {
                await (
                    await shop.FindAsync(kind, name) is null ? shop.ApplyAsync(kind, name, fields) : Task.CompletedTask
                );
            }
            catch (ApiException)
            {
                // Its next round tries again.
            }
        }
    }

    private async Task<Shop> CreateBackedUpAsync(Func<Shop, Task>? add = null)
    {
        var shop = await CreateAsync(running);
        await shop.DeployDatabaseAsync("good");
        await shop.AwaitPodAsync("db-0", "good");
        await (add?.Invoke(shop) ?? Task.CompletedTask);
        await shop.BackUpAsync();
        return shop;
    }
}
