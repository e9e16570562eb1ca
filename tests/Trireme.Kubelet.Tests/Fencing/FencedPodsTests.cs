using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Component.Checkpoints;
using Trireme.Component.Fencing;
using Trireme.Kubelet.Fencing;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Fencing;

public sealed class FencedPodsTests : IDisposable
{
    private static readonly GuardStatus s_guarded = new(TimeSpan.FromSeconds(13), 1, ["a"], null);

    private readonly TempDirectory _directory = new();
    private readonly Pod _pod = new()
    {
        Metadata = new()
        {
            Namespace = "shop",
            Name = "db",
            Uid = "a",
        },
    };
    private readonly FencingFiles _state;
    private ObjectMeta? _namespace = new() { Annotations = new() { [FailoverAnnotations.Failover] = "fence" } };
    private TimeSpan _now;

    public FencedPodsTests() => _state = new(Directory.CreateDirectory(_directory["run"]).FullName, "boot-1");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void A_pod_starts_only_while_the_guard_covers_it()
    {
        var woken = new List<string>();
        var kubelet = Start(_state);
        kubelet.Wake = woken.Add;
        Assert.Equal(["a"], _state.Request!.Pods);
        Assert.NotNull(kubelet.Check(_pod));

        _state.Guard = s_guarded;
        kubelet.Reconcile();
        Assert.Equal(["a"], woken);
        Assert.Null(kubelet.Check(_pod));

        _now = s_guarded.Expires;
        Assert.NotNull(kubelet.Check(_pod));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_gated_pod_waits_even_with_a_permit_or_an_unknown_namespace(bool knowsNamespace)
    {
        _namespace = knowsNamespace ? _namespace : null;
        _state.Guard = s_guarded;
        _pod.Metadata.Labels = new() { [FencingGate.Label] = "closed" };
        var kubelet = Start(_state);
        Assert.NotNull(kubelet.Check(_pod));

        _pod.Metadata.Labels = null;
        Assert.Null(kubelet.Check(_pod));
    }

    [Fact]
    public void After_a_reboot_a_pod_waits_although_its_namespace_is_unknown()
    {
        Start(_state);
        _state.Guard = s_guarded;
        _namespace = null;
        var rebooted = new FencingFiles(_directory["run"], "boot-2");

        Assert.NotNull(Start(rebooted).Check(_pod));
        Assert.Equal(["a"], rebooted.Request!.Pods);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Opting_out_needs_confirmation_that_the_pod_was_not_taken_over(bool isDenied)
    {
        var kubelet = Start(_state);
        _state.Permit = FencingPermit.None with { RequestId = _state.Request!.Id };
        _namespace = new();
        kubelet.Reconcile();
        kubelet.Reconcile();
        Assert.Equal(["a"], _state.Request!.Releasing);
        Assert.NotNull(kubelet.Check(_pod));

        _state.Permit = FencingPermit.None with { RequestId = _state.Request.Id, Denied = isDenied ? ["a"] : [] };
        kubelet.Reconcile();

        Assert.Equal(isDenied, kubelet.Check(_pod) is not null);
    }

    [Fact]
    public void A_pod_stays_requested_until_it_is_gone()
    {
        var kubelet = Start(_state);
        kubelet.Pods = () => [];
        kubelet.Reconcile();
        Assert.Single(_state.Request!.Pods);

        kubelet.IsGone = _ => true;
        kubelet.Reconcile();
        Assert.Empty(_state.Request!.Pods);
    }

    [Fact]
    public void A_pod_that_cannot_be_marked_is_not_requested()
    {
        File.WriteAllText(_directory["checkpoints"], "not a directory");

        Assert.Equal("Warning", Start(_state).Check(_pod)?.EventType);
        Assert.Null(_state.Request);
    }

    [Fact]
    public void A_missing_watchdog_or_supervisor_is_named()
    {
        _state.Guard = GuardStatus.Idle with { Problem = "no watchdog" };

        Assert.Contains("no watchdog", Start(_state).Check(_pod)?.Message, StringComparison.Ordinal);
        Assert.Contains("supervisor", Start(null).Check(_pod)?.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("")]
    [InlineData("{}")]
    [InlineData("""{"expires":"01:00:00","generation":1,"pods":null,"problem":null}""")]
    public void A_damaged_status_permits_nothing(string content)
    {
        _state.Guard = s_guarded;
        File.WriteAllText(Assert.Single(Directory.GetFiles(_directory["run"])), content);

        Assert.NotNull(Start(_state).Check(_pod));
    }

    [Fact]
    public void A_DaemonSet_pod_is_not_fenced()
    {
        _pod.Metadata.OwnerReferences = [new() { Kind = "DaemonSet", Controller = true }];

        Assert.Null(Start(_state).Check(_pod));
        Assert.Null(_state.Request);
    }

    private FencedPods Start(IFencingState? state)
    {
        var store = new CheckpointStore(_directory["checkpoints"]);
        var fenced = new FencedPods(state, store, _ => _namespace, () => _now, TimeProvider.System, NullLogger.Instance)
        {
            Pods = () => [_pod],
        };
        fenced.Reconcile();
        return fenced;
    }
}
