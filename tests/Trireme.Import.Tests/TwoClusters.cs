using Microsoft.AspNetCore.Http;
using Trireme.Import.Reading;

namespace Trireme.Import.Tests;

/// <summary>A source with the namespace "shop", and a target with Trireme's classes.</summary>
public abstract class TwoClusters : IAsyncLifetime
{
    protected const string Containers = "containers: [{name: main, image: web}]";
    protected const string JobSpec = "spec: {template: {spec: {restartPolicy: Never, " + Containers + "}}}";

    protected Cluster Source { get; } = new();

    protected Cluster Target { get; } = new();

    protected ImportOptions Options { get; set; } = new() { Source = "old", Target = "new" };

    protected static CancellationToken Stop => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        await Source.ApplyAsync("Namespace", "kube-system");
        await Source.ApplyAsync("Namespace", "shop");
        await Target.ApplyAsync("Namespace", "kube-system");
        await Target.ApplyAsync("Namespace", "default");
        await Target.ApplyAsync("StorageClass", "local", "provisioner: trireme.dev/local");
        await Target.ApplyAsync("IngressClass", "trireme", "spec: {controller: trireme.dev/ingress-controller}");
    }

    public async ValueTask DisposeAsync()
    {
        await Source.DisposeAsync();
        await Target.DisposeAsync();
        GC.SuppressFinalize(this);
    }

    protected static string Workload(string pod = Containers) =>
        "spec: {selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, spec: {" + pod + "}}}";

    protected static ReportedObject Entry(ImportReport report, string name) =>
        Assert.Single(report.Objects, item => item.Name == name);

    protected static void AssertWarns(ImportReport report, string name, string text) =>
        Assert.Contains(text, string.Join('\n', Entry(report, name).Warnings), StringComparison.Ordinal);

    protected static bool IsWrite(HttpRequest request) =>
        request.Method != "GET" && !request.Query.ContainsKey("dryRun");

    protected static void Reject(
        Cluster cluster,
        Func<HttpRequest, bool> matches,
        int code = 403,
        string message = "no"
    ) =>
        cluster.Server.Around = (http, server) =>
        {
            if (!matches(http.Request))
            {
                return server(http);
            }

            http.Response.StatusCode = code;
            return http.Response.WriteAsync(message, http.RequestAborted);
        };

    protected Task<ImportPlan> PlanAsync() =>
        new ImportPlanner(new ApiReader(Source.Client), Target.Client, Options).PlanAsync(Stop);

    protected async Task<ImportReport> ImportAsync(params string[] expectedFailures)
    {
        var report = await (await PlanAsync()).ApplyAsync(TimeProvider.System, _ => { }, Stop);
        var failures = report.Objects.Where(item => item.Action == ImportAction.Fail).ToList();
        Assert.True(
            failures.Select(item => item.Name).ToHashSet().SetEquals(expectedFailures),
            string.Join('\n', failures)
        );
        return report;
    }
}
