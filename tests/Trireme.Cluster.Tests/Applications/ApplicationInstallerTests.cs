using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Applications;
using Trireme.Cluster.Apply;
using Trireme.Cluster.Pki;

namespace Trireme.Cluster.Tests.Applications;

/// <summary>Runs the real kubectl, Helm 3 and Helm 4 against a real API server.</summary>
public sealed class ApplicationInstallerTests : IAsyncLifetime
{
    private const string Helm3 = "helm";
    private const string ServiceTemplate =
        "{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: ExternalName, externalName: web.test} }";

    private static readonly string s_helm4 = Path.GetFullPath("../../../tools/current/helm", AppContext.BaseDirectory);

    private ChartCluster _cluster = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync() => _cluster = await ChartCluster.StartAsync();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData(3)]
    [InlineData(4)]
    public async Task An_interrupted_helm_undoes_its_work(int version)
    {
        var helm = Helm(version);

        await InterruptAsync(helm, cutsOff: false);
        Assert.EndsWith("release: not found", await _cluster.StatusAsync(helm), StringComparison.Ordinal);

        await InstallAsync(helm, "first");
        await InterruptAsync(helm, cutsOff: false);
        Assert.Equal("deployed", await _cluster.StatusAsync(helm));
        Assert.Equal("first", (await _cluster.SettingsAsync()).Data!["edition"]);
    }

    [Theory]
    [InlineData(3, "pending-install")]
    [InlineData(3, "pending-upgrade")]
    [InlineData(3, "pending-rollback")]
    [InlineData(4, "pending-install")]
    [InlineData(4, "pending-upgrade")]
    [InlineData(4, "pending-rollback")]
    public async Task A_release_that_a_run_left_pending_is_recovered_once_that_run_must_have_ended(
        int version,
        string status
    )
    {
        var helm = Helm(version);
        var (installer, chart) = (_cluster.Installer(helm), _cluster.Chart("second"));
        if (status != "pending-install")
        {
            await InstallAsync(helm, "first");
        }

        _cluster.LastReachableRevision = status == "pending-rollback" ? 3 : null;
        await InterruptAsync(helm, cutsOff: _cluster.LastReachableRevision is null);
        var uid = (await _cluster.SettingsAsync()).Metadata.Uid;

        _cluster.Advance(TimeSpan.FromMinutes(25));
        var refusal = await Assert.ThrowsAsync<PhaseException>(() => installer.InstallAsync(chart, Token));
        Assert.Contains(
            $"is {status}, and an earlier run may still be at work",
            refusal.Message,
            StringComparison.Ordinal
        );

        _cluster.Advance(TimeSpan.FromMinutes(7));
        var pending = await installer.FindPendingAsync(chart, Token);
        Assert.Contains("will be marked as failed", pending?.Message, StringComparison.Ordinal);
        Assert.Equal(status, await _cluster.StatusAsync(helm));

        await InstallAsync(helm, "second");
        Assert.Equal(uid, (await _cluster.SettingsAsync()).Metadata.Uid);
    }

    [Theory]
    [InlineData(3)]
    [InlineData(4)]
    public async Task A_release_that_someone_else_holds_is_left_to_them_however_long_it_takes(int version)
    {
        var helm = Helm(version);
        var (installer, chart) = (_cluster.Installer(helm), _cluster.Chart("second"));
        await InstallAsync(helm, "first");
        using var kill = CancellationTokenSource.CreateLinkedTokenSource(Token);
        var theirs = _cluster
            .Helm(helm, "upgrade", "web", chart.Chart, "--set=edition=slow", "--wait")
            .RunAsync(kill.Token);
        await _cluster.UntilHelmWaitsAsync(theirs);

        _cluster.Advance(TimeSpan.FromDays(1));
        var refusal = await Assert.ThrowsAsync<PhaseException>(() => installer.InstallAsync(chart, Token));
        await kill.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => theirs);

        Assert.Contains("another Helm may be at work", refusal.Message, StringComparison.Ordinal);
        Assert.Equal("pending-upgrade", await _cluster.StatusAsync(helm));
        var advice = refusal.Message.Split('\'')[1].Replace("REVISION", "1", StringComparison.Ordinal).Split(' ');
        Assert.Null((await _cluster.Helm(helm, advice[1..]).RunAsync(Token)).Error);
        await InstallAsync(helm, "second");
    }

    [Fact]
    public async Task The_plan_warns_of_a_pending_release_and_keeps_its_steps()
    {
        await InterruptAsync(Helm3, cutsOff: true);

        var plan = await PlanAsync(Helm3);

        var warning = Assert.Single(plan.Warnings).Message;
        Assert.StartsWith("the release shop/web is pending-install, and an earlier", warning, StringComparison.Ordinal);
        Assert.Equal(ApplyAction.Deploy, Assert.Single(plan.Steps).Action);
        Assert.Empty(plan.Problems);
    }

    [Theory]
    [InlineData(3)]
    [InlineData(4)]
    public async Task An_unfinished_uninstall_is_named_with_the_command_that_ends_it(int version)
    {
        var helm = Helm(version);
        await InstallAsync(helm, "first");
        _cluster.RefusesDeletions = true;
        await _cluster.Helm(helm, "uninstall", "web").RunAsync(Token);
        _cluster.RefusesDeletions = false;
        _cluster.Advance(TimeSpan.FromDays(1));

        var refusal = await Assert.ThrowsAsync<PhaseException>(() => InstallAsync(helm, "first"));

        Assert.Contains("shop/web is uninstalling", refusal.Message, StringComparison.Ordinal);
        var advice = refusal.Message.Split('\'')[1].Split(' ');
        Assert.Null((await _cluster.Helm(helm, [.. advice[1..], "--keep-history"]).RunAsync(Token)).Error);

        // Uninstalled with its history, it is installed like a new one.
        await InstallAsync(helm, "second");
    }

    [Theory]
    [InlineData(3)]
    [InlineData(4)]
    public async Task A_failed_install_keeps_a_claim_that_was_there_before(int version)
    {
        var helm = Helm(version);
        _cluster.AddTemplate(
            "claim.yaml",
            """
            apiVersion: v1
            kind: PersistentVolumeClaim
            metadata: {name: data}
            spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi} } }
            """
        );
        var chart = _cluster.Chart("first") with { Timeout = TimeSpan.FromSeconds(1) };
        var byHand = _cluster.Helm(helm, "install", "web", chart.Chart, "--create-namespace", "--set=edition=first");
        Assert.Null((await byHand.RunAsync(Token)).Error);

        // The usual advice for a release that is stuck. A restore of only the claim has the same result.
        await _cluster.Client.DeleteAsync<Secret>(ChartCluster.Namespace, "sh.helm.release.v1.web.v1", null, Token);
        await Assert.ThrowsAsync<PhaseException>(() => _cluster.Installer(helm).InstallAsync(chart, Token));

        var claim = await _cluster.Client.FindAsync<PersistentVolumeClaim>(ChartCluster.Namespace, "data", Token);
        Assert.True(claim is { Metadata.DeletionTimestamp: null });
        Assert.Equal("failed", await _cluster.StatusAsync(helm));
    }

    [Theory]
    [InlineData(3)]
    [InlineData(4)]
    public async Task A_recovered_first_install_runs_its_install_hooks(int version)
    {
        _cluster.AddTemplate(
            "hook.yaml",
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: schema, annotations: {helm.sh/hook: post-install} }"
        );
        await InterruptAsync(Helm(version), cutsOff: true);
        _cluster.Advance(TimeSpan.FromHours(1));

        await InstallAsync(Helm(version), "first");

        Assert.NotNull(await _cluster.Client.FindAsync<ConfigMap>(ChartCluster.Namespace, "schema", Token));
    }

    [Theory]
    [InlineData(3)]
    [InlineData(4)]
    public async Task A_deleted_service_is_a_change_and_comes_back(int version)
    {
        _cluster.AddTemplate("service.yaml", ServiceTemplate);
        await InstallAsync(Helm(version), "first");

        await _cluster.Client.DeleteAsync<Service>(ChartCluster.Namespace, "web", null, Token);

        Assert.False(await _cluster.Installer(Helm(version)).IsCurrentAsync(_cluster.Chart("first"), Token));
        await InstallAsync(Helm(version), "first");
        Assert.NotNull(await _cluster.Client.FindAsync<Service>(ChartCluster.Namespace, "web", Token));
    }

    [Fact]
    public async Task A_renamed_template_is_a_change_and_the_description_of_an_earlier_release_is_none()
    {
        var (installer, chart) = (_cluster.Installer(Helm3), _cluster.Chart("first"));

        // Helm renders no file whose name starts with an underscore.
        _cluster.AddTemplate("_service.yaml", ServiceTemplate);
        await InstallAsync(Helm3, "first");
        File.Move(_cluster.Folder["chart/templates/_service.yaml"], _cluster.Folder["chart/templates/service.yaml"]);
        Assert.False(await installer.IsCurrentAsync(chart, Token));

        var former = $"--description=trireme cluster apply {ChartFingerprint.Of(chart).Contents}";
        Assert.Null((await _cluster.Helm(Helm3, "upgrade", "web", chart.Chart, former).RunAsync(Token)).Error);
        Assert.True(await installer.IsCurrentAsync(chart, Token));
    }

    [Theory]
    [InlineData(3)]
    [InlineData(4)]
    public async Task A_local_directory_does_not_stand_in_for_a_repositorys_chart(int version)
    {
        using var authority = CertificateAuthority.Create("charts", TimeProvider.System);
        await using var repository = await TlsServer.StartAsync(authority, "/index.yaml", "");
        var local = Directory.CreateSymbolicLink($"web-{Guid.NewGuid():N}", _cluster.Folder["chart"]);
        var chart = _cluster.Chart("first") with
        {
            Chart = local.Name,
            Repository = $"{repository.Url}",
            Version = "2.0.0",
        };
        try
        {
            var failure = await Assert.ThrowsAsync<PhaseException>(() =>
                _cluster.Installer(Helm(version)).InstallAsync(chart, Token)
            );

            Assert.Contains("not a valid chart repository", failure.Message, StringComparison.Ordinal);
        }
        finally
        {
            local.Delete();
        }
    }

    [Theory]
    [InlineData(3, 3)]
    [InlineData(3, 4)]
    [InlineData(4, 4)]
    public async Task An_upgrade_takes_back_a_field_that_someone_has_changed(int installedBy, int upgradedBy)
    {
        await InstallAsync(Helm(installedBy), "first");
        var settings = await _cluster.SettingsAsync();
        settings.Data!["edition"] = "manual";
        await _cluster.Client.UpdateAsync(settings, Token);

        await InstallAsync(Helm(upgradedBy), "second");
    }

    [Theory]
    [InlineData(3)]
    [InlineData(4)]
    public async Task A_release_that_is_not_ready_within_its_timeout_is_rolled_back(int version)
    {
        await InstallAsync(Helm(version), "first");
        var slow = _cluster.Chart("slow") with { Timeout = TimeSpan.FromSeconds(1) };
        using var deadline = TestKit.Eventually.Deadline();

        await Assert.ThrowsAsync<PhaseException>(() =>
            _cluster.Installer(Helm(version)).InstallAsync(slow, deadline.Token)
        );

        Assert.Equal("first", (await _cluster.SettingsAsync()).Data!["edition"]);
    }

    [Theory]
    [InlineData(3)]
    [InlineData(4)]
    public async Task An_error_has_all_its_lines(int version)
    {
        var failure = await Assert.ThrowsAsync<PhaseException>(() => InstallAsync(Helm(version), "invalid"));

        Assert.Contains("the first line\nthe last line", failure.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("deprecated", failure.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("kustomization.yaml")]
    [InlineData("kustomization.yml")]
    [InlineData("Kustomization")]
    public async Task A_kustomization_is_recognised_under_each_of_its_names(string name)
    {
        var folder = Directory.CreateDirectory(_cluster.Folder["manifests"]).FullName;
        File.WriteAllText(
            Path.Combine(folder, name),
            "resources: [space.yaml]\nlabels: [{pairs: {rendered: kustomize}}]"
        );
        File.WriteAllText(
            Path.Combine(folder, "space.yaml"),
            "apiVersion: v1\nkind: Namespace\nmetadata: {name: kept}"
        );

        await _cluster.Installer(Helm3).InstallAsync(new ManifestApplication(folder, null), Token);

        Assert.Contains(
            "rendered",
            (await _cluster.Client.GetAsync<Namespace>(null, "kept", Token)).Metadata.Labels!.Keys
        );
    }

    private static string Helm(int version) => version == 3 ? Helm3 : s_helm4;

    private async Task InstallAsync(string helm, string edition)
    {
        var (installer, chart) = (_cluster.Installer(helm), _cluster.Chart(edition));
        await installer.InstallAsync(chart, Token);

        Assert.True(await installer.IsCurrentAsync(chart, Token));
        Assert.Equal(edition, (await _cluster.SettingsAsync()).Data!["edition"]);
    }

    private Task<ApplyPlan> PlanAsync(string helm) =>
        ClusterApply.AddApplicationsAsync(
            new([], [], []),
            [_cluster.Chart("first")],
            _cluster.Installer(helm),
            canAsk: true,
            Token
        );

    private async Task InterruptAsync(string helm, bool cutsOff)
    {
        using var interrupt = CancellationTokenSource.CreateLinkedTokenSource(Token);
        var run = _cluster.Installer(helm).InstallAsync(_cluster.Chart("slow"), interrupt.Token);
        await _cluster.UntilHelmWaitsAsync(run);
        _cluster.IsCutOff = cutsOff;
        await interrupt.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => run);
        _cluster.IsCutOff = false;
    }
}
