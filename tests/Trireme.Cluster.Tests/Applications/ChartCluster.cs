using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Documents;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Applications;
using Trireme.Cluster.Pki;
using Trireme.Primitives.Processes;
using Trireme.Storage.InMemory;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Applications;

/// <summary>A real API server at loopback, and a chart for it. It has no controllers, so no Deployment gets ready.</summary>
internal sealed class ChartCluster : IAsyncDisposable
{
    public const string Namespace = "shop";

    private const string Context = "test";

    private const string Template = """
        apiVersion: v1
        kind: ConfigMap
        metadata: {name: web}
        data: {edition: {{ .Values.edition }} }
        {{- if eq .Values.edition "invalid" }}{{ fail "the first line\nthe last line" }}{{ end }}
        {{- if eq .Values.edition "slow" }}
        ---
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: web}
        spec:
          selector: {matchLabels: {app: web}}
          template:
            metadata: {labels: {app: web}}
            spec: {containers: [{name: web, image: localhost/web}]}
        {{- end }}
        """;

    private readonly InMemoryStore _store = new();
    private readonly CertificateAuthority _authority = CertificateAuthority.Create("kubernetes", TimeProvider.System);
    private readonly ShiftedClock _clock = new();
    private readonly TestApiServer _api;
    private TlsServer? _listener;
    private volatile bool _isCutOff;

    private ChartCluster()
    {
        _api = new(_store);
        Client = ApiClient.Create(_api.Options, NullLoggerFactory.Instance, TimeProvider.System, "test");
    }

    public TempDirectory Folder { get; } = new();

    /// <summary>Works even while the workstation is cut off.</summary>
    public ApiClient Client { get; }

    /// <summary>Whether the workstation's requests fail.</summary>
    public bool IsCutOff
    {
        get => _isCutOff;
        set => _isCutOff = value;
    }

    /// <summary>Whether the workstation's deletions fail, as with an admission webhook that denies them.</summary>
    public bool RefusesDeletions { get; set; }

    /// <summary>Cuts the workstation off once Helm has recorded this revision.</summary>
    public int? LastReachableRevision { get; set; }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public static async Task<ChartCluster> StartAsync()
    {
        var cluster = new ChartCluster();
        await cluster.ListenAsync();
        Directory.CreateDirectory(cluster.Folder["chart/templates"]);
        File.WriteAllText(cluster.Folder["chart/Chart.yaml"], "{apiVersion: v2, name: web, version: 1.0.0}");
        File.WriteAllText(cluster.Folder["chart/templates/web.yaml"], Template);
        return cluster;
    }

    public ApplicationInstaller Installer(string helm) => new(Folder["kubeconfig"], Context, _clock) { Helm = helm };

    /// <summary>The edition <c>slow</c> never gets ready, and <c>invalid</c> does not render.</summary>
    public ChartApplication Chart(string edition)
    {
        File.WriteAllText(Folder[$"{edition}.yaml"], $"edition: {edition}");
        return new("web", Namespace, Folder["chart"]) { Values = [Folder[$"{edition}.yaml"]] };
    }

    /// <summary>Adds a file to the chart's templates.</summary>
    public void AddTemplate(string name, string text) => File.WriteAllText(Folder[$"chart/templates/{name}"], text);

    /// <summary>A user's own command.</summary>
    public ChildProcess Helm(string helm, params string[] arguments) =>
        new(helm, [$"--kubeconfig={Folder["kubeconfig"]}", $"--namespace={Namespace}", .. arguments], Eventually.Limit);

    public async Task<string?> StatusAsync(string helm)
    {
        var status = await Helm(helm, "status", "--output=json", "web").RunAsync(Token);
        return status.Succeeded ? ApiNode.Parse(status.Output)["info"]?["status"]?.AsString() : status.Error;
    }

    public Task<ConfigMap> SettingsAsync() => Client.GetAsync<ConfigMap>(Namespace, "web", Token);

    /// <summary>Returns when this run has applied the edition <c>slow</c>, and waits for it.</summary>
    public Task UntilHelmWaitsAsync(Task run) =>
        Eventually.HoldsAsync(
            async () =>
            {
                Assert.False(run.IsCompleted, run.Exception?.ToString());
                return await Client.FindAsync<Deployment>(Namespace, "web", Token) is not null;
            },
            "Helm creates the Deployment"
        );

    /// <summary>Moves the workstation's clock on.</summary>
    public void Advance(TimeSpan time) => _clock.Shift += time;

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        _api.Cut();
        if (_listener is not null)
        {
            await _listener.DisposeAsync();
        }

        await _api.DisposeAsync();
        await _store.DisposeAsync();
        _authority.Dispose();
        Folder.Dispose();
    }

    private async Task ListenAsync()
    {
        _listener = await TlsServer.StartAsync(_authority, async http =>
        {
            var record = $"sh.helm.release.v1.web.v{LastReachableRevision}";
            if (
                LastReachableRevision is not null
                && await Client.FindAsync<Secret>(Namespace, record, http.RequestAborted) is not null
            )
            {
                (IsCutOff, LastReachableRevision) = (true, null);
            }

            if (IsCutOff)
            {
                http.Response.StatusCode = (int)HttpStatusCode.BadGateway;
                return;
            }

            if (RefusesDeletions && http.Request.Method == "DELETE")
            {
                http.Response.StatusCode = (int)HttpStatusCode.Forbidden;
                return;
            }

            await _api.HandleAsync(http);
        });
        File.WriteAllText(Folder["ca.crt"], _authority.Pem.CertificatePem);
        PrivateFile.Write(
            Folder["kubeconfig"],
            $$"""
            apiVersion: v1
            kind: Config
            clusters: [{name: test, cluster: {server: "{{_listener.Url}}", certificate-authority: ca.crt} }]
            users: [{name: test, user: {token: any} }]
            contexts: [{name: {{Context}}, context: {cluster: test, user: test} }]
            current-context: {{Context}}
            """
        );
    }

    private sealed class ShiftedClock : TimeProvider
    {
        public TimeSpan Shift { get; set; }

        public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + Shift;
    }
}
