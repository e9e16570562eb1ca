using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Applications;

namespace Trireme.Cluster.Tests.Applications;

/// <summary>Runs the real kubectl, Helm 3 and Helm 4 against a real API server.</summary>
public sealed class ApplicationInstallerTests : IAsyncLifetime
{
    private const string Helm3 = "helm";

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
