using Grpc.Core;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.HealthChecks;

namespace Trireme.Kubelet.Tests.HealthChecks;

public sealed class RuntimeHealthTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly StartResults _starts;
    private readonly RuntimeHealth _health;
    private Task _testResult = Task.CompletedTask;
    private int _tests;
    private bool? _isSaturated = false;

    public RuntimeHealthTests()
    {
        _starts = new(_time);
        _health = new(_starts, RunTestAsync, _time, NullLogger.Instance) { IsSaturated = () => _isSaturated };
    }

    [Fact]
    public void Pods_that_fail_by_their_own_fault_cause_only_rare_tests()
    {
        Assert.Equal([null], Rounds(20));
        Assert.Equal(0, _tests);

        Assert.Equal([null], Rounds(20, () => _starts.TrackStartAsync(Failure("executable file not found"))));
        Assert.Equal(2, _tests);
    }

    [Fact]
    public void A_broken_runtime_is_reported_and_recovers_without_new_pods()
    {
        _testResult = _starts.TrackStartAsync(Failure("runc failed"));
        Assert.Equal([null, "StartsFailing"], Rounds(20));

        _testResult = Task.CompletedTask;
        Assert.Null(Rounds(5)[^1]);
    }

    [Theory]
    [InlineData(false, "StartsHanging")]
    [InlineData(true, "Slow")]
    public void Late_starts_are_judged_by_the_load_until_a_container_starts(bool isSaturated, string reason)
    {
        _isSaturated = isSaturated;
        _testResult = _starts.TrackStartAsync(new TaskCompletionSource<int>().Task);

        Assert.Equal([null, reason], Rounds(12));
        Assert.Equal([null], Rounds(12, () => _starts.TrackStartAsync(Task.FromResult(0))));
    }

    [Theory]
    [InlineData(true, "Slow")]
    [InlineData(false, "StartsHanging")]
    [InlineData(null, "StartsHanging")]
    public void Measured_load_excuses_tests_that_time_out(bool? isSaturated, string reason)
    {
        _isSaturated = isSaturated;
        _ = _starts.TrackStartAsync(Failure("timed out"));
        _testResult = Task.FromException(new OperationCanceledException());

        Assert.Equal([null, reason], Rounds(20));
    }

    [Fact]
    public void A_slow_removal_of_the_test_pod_is_not_a_hanging_start()
    {
        _testResult = new TaskCompletionSource().Task;

        Assert.Equal([null], Rounds(20, () => _starts.TrackStartAsync(Failure("executable file not found"))));
        Assert.Equal(1, _tests);
    }

    [Fact]
    public void Load_excuses_silence_for_three_minutes()
    {
        _isSaturated = true;
        var reasons = Enumerable
            .Range(0, 35)
            .Select(_ => _health.Check(isSilent: true, CancellationToken.None)?.Reason);

        Assert.Equal([null, "Slow"], reasons.Distinct().ToList());
        Assert.Equal("Unresponsive", _health.Check(isSilent: true, CancellationToken.None)?.Reason);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(null)]
    public void Silence_must_last_two_rounds(bool? isSaturated)
    {
        _isSaturated = isSaturated;
        Assert.Null(_health.Check(isSilent: true, CancellationToken.None));
        Assert.Equal("Unresponsive", _health.Check(isSilent: true, CancellationToken.None)?.Reason);
        Assert.Equal([null], Rounds(1));
    }

    [Theory]
    [InlineData("web-1 db-1", "note", null)]
    [InlineData("web-1 web-1 db-1", "note", "DependencyFailing")]
    [InlineData("web-1 web-1 web-1", "note", null)]
    [InlineData("web-1 web-2 web-3", "note", null)]
    [InlineData("web-1 api-1 db-1", "kubernetes.io/ingress-bandwidth", null)]
    public void A_network_plugin_must_fail_for_ordinary_pods_of_several_workloads(
        string replicaSets,
        string annotation,
        string? reason
    )
    {
        var owners = replicaSets.Split(' ').Index().ToDictionary(owner => $"{owner.Index}", owner => owner.Item);
        _starts.FindPod = uid =>
            new()
            {
                Metadata = new()
                {
                    Namespace = "shop",
                    Name = uid,
                    Annotations = new() { [annotation] = "10" },
                    OwnerReferences =
                    [
                        new()
                        {
                            Kind = "ReplicaSet",
                            Name = owners[uid],
                            Controller = true,
                        },
                    ],
                },
            };
        var attempt = 0;
        var failure = Failure("failed to setup network for sandbox");

        var reasons = Rounds(20, () =>
            _starts.TrackSandboxAsync(new() { Metadata = new() { Uid = $"{attempt++ % owners.Count}" } }, failure)
        );

        Assert.Equal(reason, reasons[^1]);
        Assert.Null(Rounds(20)[^1]);
    }

    private static Task<int> Failure(string message) =>
        Task.FromException<int>(new CriException(StatusCode.Unknown, message));

    private Task RunTestAsync(CancellationToken cancellationToken)
    {
        _tests++;
        return _testResult;
    }

    private List<string?> Rounds(int count, Func<Task>? start = null)
    {
        List<string?> reasons = [];
        for (var i = 0; i < count; i++)
        {
            _ = start?.Invoke();
            _time.Advance(NodeHealth.Period);
            reasons.Add(_health.Check(isSilent: false, CancellationToken.None)?.Reason);
        }

        return [.. reasons.Distinct()];
    }
}
