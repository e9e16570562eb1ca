using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Timeline;
using Trireme.Client;
using Trireme.Controllers.Actions;

namespace Trireme.Controllers.Tests.Timeline;

// What is neither an outage nor a failure.
public sealed partial class TimelineControllerTests
{
    [Fact]
    public async Task Every_event_of_the_action_table_is_recorded_and_counts_are_not_merged()
    {
        await StartAsync();
        var reasons = ActionTable.All.SelectMany(action => action.Events).ToList();

        reasons.ForEach(reason => Warn(reason, "3 times", "Normal"));
        _harness.Api.Remove<Event>(Objects.Ns, "requestsretried");
        Warn("RequestsRetried", "4 times", "Normal");

        await UntilAsync(e => e is { Type: TimelineEntry.Action, Message: "Pod web-1: 4 times" });
        Assert.Equal(reasons.Append("RequestsRetried").Order(), Entries.Select(e => e.Reason).Order());
    }

    [Fact]
    public async Task An_action_on_a_pod_without_a_workload_is_recorded_and_its_warnings_are_not()
    {
        await StartAsync();

        Warn("BackOff", pod: "job-1");
        Warn("VolumeFailed", pod: "job-1");

        await UntilAsync(e => e is { Type: TimelineEntry.Action, Subject: { Kind: "Pod", Name: "job-1" } });
        Assert.Single(Entries);
    }

    [Theory]
    [InlineData("namespace")]
    [InlineData("foreground")]
    [InlineData("pods first")]
    [InlineData("scale")]
    public async Task Removing_a_workload_is_no_outage(string how)
    {
        await StartAsync();
        if (how == "namespace")
        {
            var home = _harness.Api.Peek<Namespace>(null, Objects.Ns)!;
            (home.Metadata.DeletionTimestamp, home.Status) = (
                _harness.Time.GetUtcNow(),
                new() { Phase = "Terminating" }
            );
            _harness.Api.Seed(home);
            await _harness.UntilAsync(() => _harness.IsCurrent(_harness.Informers.For<Namespace>().Indexer));
        }
        else if (how == "foreground")
        {
            await _harness.ChangeAsync<Deployment>("web", web => web.Metadata.Finalizers = ["foregroundDeletion"]);
            await _harness.Api.DeleteAsync<Deployment>(Objects.Ns, "web", new DeleteRequest(), _harness.Token);
        }
        else if (how == "scale")
        {
            await _harness.ChangeAsync<Deployment>("web", web => web.Spec!.Replicas = 0);
        }

        await SetReadyAsync(0);
        await _harness.StaysAsync(() => true, how == "pods first" ? TimeSpan.Zero : 20 * s_step, s_step);
        _harness.Api.Remove<Deployment>(Objects.Ns, "web");
        await TestKit.Eventually.HoldsAsync(
            () => _harness.Informers.For<Deployment>().Indexer.Count == 0,
            "it is gone"
        );

        await UntilAsync(e => e.Reason == "Deleted");
        Assert.DoesNotContain(Entries, e => e.Type == TimelineEntry.Outage);
    }

    [Theory]
    [InlineData("Readiness", 120)]
    [InlineData("Startup", 120)]
    [InlineData("Liveness", 10)]
    public async Task A_probe_of_a_starting_pod_is_a_failure_only_if_it_keeps_failing(string probe, int seconds)
    {
        await StartAsync();
        var started = _harness.Time.GetUtcNow();
        await AddPodAsync(pod =>
            pod.Status!.ContainerStatuses = [
                new()
                {
                    Name = "web",
                    State = new() { Running = new() { StartedAt = started } },
                },
            ]
        );

        Warn("Unhealthy", $"{probe} probe failed: connection refused", pod: "web-2");
        await ExpectNoFailureAsync();

        _harness.Time.Advance(TimeSpan.FromSeconds(seconds));
        await _harness.ChangeAsync<Event>("unhealthy", e =>
            (e.Count, e.LastTimestamp) = (2, started.AddSeconds(seconds))
        );
        await UntilAsync(e => e is { Type: TimelineEntry.Failure, Reason: "Unhealthy" });
    }

    [Fact]
    public async Task A_probe_of_a_terminating_pod_is_no_failure()
    {
        await StartAsync();
        await _harness.Api.DeleteAsync<Pod>(Objects.Ns, "web-1", new DeleteRequest(30), _harness.Token);
        await _harness.UntilAsync(() => _harness.IsCurrent(_harness.Informers.For<Pod>().Indexer));

        Warn("Unhealthy", "Readiness probe failed: connection reset by peer");

        await ExpectNoFailureAsync();
    }

    [Fact]
    public async Task An_extra_pod_that_did_not_fit_is_no_failure()
    {
        await StartAsync();
        await AddPodAsync(pod => pod.Metadata.Annotations = new() { [SurgePod.ReplacesAnnotation] = "uid" });
        _harness.Api.Remove<Pod>(Objects.Ns, "web-2");
        await _harness.UntilAsync(() => _harness.IsCurrent(_harness.Informers.For<Pod>().Indexer));

        Warn("FailedScheduling", pod: "web-2");
        Warn("RebalanceAbandoned");

        await ExpectNoFailureAsync();
    }

    [Fact]
    public async Task A_new_pod_that_waits_for_its_volume_is_no_failure()
    {
        await StartAsync();
        await AddPodAsync(_ => { });

        Warn(
            "FailedScheduling",
            "0/3 nodes are available: pod has unbound immediate PersistentVolumeClaims.",
            pod: "web-2"
        );

        await ExpectNoFailureAsync();
    }

    private Task AddPodAsync(Action<Pod> change)
    {
        var pod = Objects.Pod("web-2", ready: false);
        pod.Metadata.OwnerReferences = _harness.Api.Peek<Pod>(Objects.Ns, "web-1")!.Metadata.OwnerReferences;
        change(pod);
        _harness.Api.Seed(pod);
        return _harness.UntilAsync(() => _harness.IsCurrent(_harness.Informers.For<Pod>().Indexer));
    }

    // Events are handled in order, so a later one shows that the earlier ones were left out.
    private async Task ExpectNoFailureAsync()
    {
        Warn("Evicted");
        await UntilAsync(e => e.Reason == "Evicted");
        Assert.DoesNotContain(Entries, e => e.Type == TimelineEntry.Failure);
    }
}
