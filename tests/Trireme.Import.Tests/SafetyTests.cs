using System.Collections.Concurrent;
using Trireme.Client;
using Trireme.Import.Reading;
using Trireme.Primitives;

namespace Trireme.Import.Tests;

public sealed class SafetyTests : TwoClusters
{
    [Fact]
    public async Task The_source_is_only_read_and_neither_a_plan_nor_a_repeat_writes()
    {
        await Source.ApplyAsync("Deployment", "web", Workload());
        var methods = new ConcurrentBag<string>();
        Source.Server.Around = (http, server) =>
        {
            methods.Add(http.Request.Method);
            return server(http);
        };

        Assert.Equal(ImportAction.Create, Entry((await PlanAsync()).Report, "web").Action);
        Assert.Null(await Target.FindAsync("Namespace", "shop"));
        Assert.Null(await Target.FindAsync("Deployment", "default/web"));
        await ImportAsync();
        Reject(Target, IsWrite);

        Assert.Equal(ImportAction.Unchanged, Entry(await ImportAsync(), "web").Action);
        Assert.Equal(["GET"], methods.Distinct());
    }

    [Fact]
    public async Task Only_untouched_copies_follow_the_source()
    {
        string[] names = ["copy", "edited", "foreign"];
        await Target.ApplyAsync("Namespace", "shop");
        await Target.ApplyAsync("ConfigMap", "foreign", "data: {a: mine}");
        await Task.WhenAll(names.Select(name => Source.ApplyAsync("ConfigMap", name, "data: {a: first, b: gone}")));
        await ImportAsync();
        await Task.WhenAll(names.Select(name => Source.ApplyAsync("ConfigMap", name, "data: {a: second}")));

        var plan = await PlanAsync();
        await Target.EditAsync("ConfigMap", "edited", "data: {a: mine}");
        var report = await plan.ApplyAsync(TimeProvider.System, _ => { }, Stop);

        Assert.Equal(
            [ImportAction.Update, ImportAction.Keep, ImportAction.Keep],
            names.Select(name => Entry(report, name).Action)
        );
        Assert.Equal("""{"a":"second"}""", await Target.FieldAsync("ConfigMap", "copy", "data"));
        Assert.Equal("mine", await Target.FieldAsync("ConfigMap", "edited", "data", "a"));
        Assert.Equal("mine", await Target.FieldAsync("ConfigMap", "foreign", "data", "a"));
    }

    [Fact]
    public async Task Stopping_a_workload_in_the_source_does_not_stop_its_copy()
    {
        await Source.ApplyAsync("Deployment", "web", Workload());
        await ImportAsync();
        await Source.EditAsync("Deployment", "web", "spec: {replicas: 0}");

        await ImportAsync();

        Assert.Equal("1", await Target.FieldAsync("Deployment", "web", "spec", "replicas"));
    }

    [Fact]
    public async Task A_rollback_to_an_earlier_copy_stays()
    {
        await Source.ApplyAsync("ConfigMap", "settings", "data: {a: first}");
        await ImportAsync();
        var annotations = await Target.FieldAsync("ConfigMap", "settings", "metadata", "annotations");
        await Source.ApplyAsync("ConfigMap", "settings", "data: {a: second}");
        await ImportAsync();
        await Target.EditAsync(
            "ConfigMap",
            "settings",
            "data: {a: first}, metadata: {annotations: " + annotations + "}"
        );

        Assert.Equal(ImportAction.Keep, Entry(await ImportAsync(), "settings").Action);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public async Task An_interrupted_import_is_finished_and_server_side_apply_then_works(int writes)
    {
        await Source.ApplyAsync("ConfigMap", "settings", "data: {a: first, b: gone}");
        Reject(Target, request => IsWrite(request) && writes-- <= 0, 401);
        await Assert.ThrowsAsync<ApiException>(() => ImportAsync());
        Reject(Target, _ => false);

        await ImportAsync();

        Assert.Equal("gone", await Target.FieldAsync("ConfigMap", "settings", "data", "b"));
        var upgraded = await Target.ApplyAsync("ConfigMap", "settings", "data: {a: second}");
        Assert.Equal("""{"a":"second"}""", upgraded["data"]!.ToString());
    }

    [Fact]
    public async Task A_cluster_is_not_imported_into_itself_or_into_another_distribution()
    {
        var same = await Assert.ThrowsAsync<ConfigurationException>(() =>
            new ImportPlanner(new ApiReader(Target.Client), Target.Client, Options).PlanAsync(Stop)
        );
        Reject(Target, request => request.Path == "/version", 200, """{"gitVersion":"v1.33.1+k3s1"}""");
        var swapped = await Assert.ThrowsAsync<ConfigurationException>(PlanAsync);

        Assert.Contains("same cluster", same.Message, StringComparison.Ordinal);
        Assert.Contains("not a Trireme cluster", swapped.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_release_that_the_target_has_gets_no_revisions_or_objects()
    {
        const string Revision = "metadata: {labels: {owner: helm, name: web}}";
        await Source.ApplyAsync("Secret", "sh.helm.release.v1.web.v7", Revision);
        await Source.ApplyAsync("ConfigMap", "member", "metadata: {annotations: {meta.helm.sh/release-name: web}}");
        await Target.ApplyAsync("Namespace", "shop");
        await Target.ApplyAsync("Secret", "sh.helm.release.v1.web.v1", Revision);

        Assert.Equal(ImportAction.Keep, Entry(await ImportAsync(), "member").Action);
        Assert.Null(await Target.FindAsync("Secret", "sh.helm.release.v1.web.v7"));
    }

    [Fact]
    public async Task Errors_do_not_quote_values()
    {
        await Source.ApplyAsync("Secret", "password", "stringData: {a: hunter2}");
        await Source.ApplyAsync("Deployment", "web", Workload());
        const string Status = """
            {"kind":"Status","message":"hunter2",
             "details":{"causes":[{"field":"env","message":"Invalid value: \"hunter2\": too weak\n- hunter2"}]}}
            """;
        Reject(Target, request => request.Method == "POST" && request.Path != "/api/v1/namespaces", 422, Status);

        var report = await ImportAsync("password", "web");

        Assert.EndsWith("too weak", Entry(report, "web").Reason, StringComparison.Ordinal);
        Assert.DoesNotMatch("hunter2|aHVudGVyMg", report.ToJson());
    }

    [Fact]
    public async Task A_workload_does_not_start_without_its_network_policy()
    {
        await Source.ApplyAsync("NetworkPolicy", "deny", "spec: {podSelector: {}}");
        await Source.ApplyAsync("Deployment", "web", Workload());
        Reject(Target, request => request.Path.Value!.EndsWith("/networkpolicies", StringComparison.Ordinal));

        await ImportAsync("deny", "web");

        Assert.Null(await Target.FindAsync("Deployment", "web"));
    }

    [Fact]
    public async Task A_tenant_imports_what_it_can_read_and_is_told_the_rest()
    {
        await Source.ApplyAsync("ConfigMap", "settings");
        Options = Options with { OwnNamespace = "shop" };
        Reject(Source, request =>
            request.Query.ContainsKey("limit") && request.Path != "/api/v1/namespaces/shop/configmaps"
        );

        var report = await ImportAsync();

        Assert.NotNull(await Target.FindAsync("ConfigMap", "settings"));
        Assert.Contains(new UnreadResource("secrets", "shop", "Forbidden"), report.Unread);
        Assert.DoesNotContain(report.Unread, unread => unread.Resource == "configmaps");
    }

    [Fact]
    public async Task Misspelled_names_are_errors()
    {
        await Source.ApplyAsync("StorageClass", "fast", "provisioner: example.org/disk");
        ImportOptions[] mistakes =
        [
            Options with
            {
                Namespaces = ["typo"],
            },
            Options with
            {
                Exclude = ["namespace/typo"],
            },
            Options with
            {
                StorageClasses = new Dictionary<string, string> { ["typo"] = "local" },
            },
            Options with
            {
                StorageClasses = new Dictionary<string, string> { ["fast"] = "typo" },
            },
        ];
        foreach (var mistake in mistakes)
        {
            Options = mistake;
            Assert.Contains(
                "typo",
                (await Assert.ThrowsAsync<ConfigurationException>(PlanAsync)).Message,
                StringComparison.Ordinal
            );
        }
    }
}
