using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Client.Tests;

public sealed class NodeProblemReporterTests : IAsyncDisposable
{
    private static readonly NodeProblem s_problem = new(NodeProblems.Disk, "Hung", "The disk hangs");

    private readonly FakeTimeProvider _time = new();
    private readonly TestApi _api = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly NodeProblemReporter _reporter;
    private readonly Task _running;

    public NodeProblemReporterTests()
    {
        _reporter = new("node-1", _api, _time, NullLogger.Instance);
        _running = _reporter.RunAsync(_stop.Token);
    }

    private List<NodeCondition> Conditions => _api.Peek<Node>(null, "node-1")!.Status!.Conditions!;

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _running);
        await _api.DisposeAsync();
    }

    [Fact]
    public async Task Only_changes_are_written_and_other_conditions_stay()
    {
        Register();
        _reporter.Clear(NodeProblems.Runtime);
        _reporter.Report(s_problem);
        await Eventually.HoldsAsync(() => Conditions[0].Reason == "Hung", "it is reported");
        _reporter.Report(s_problem);
        _reporter.Clear(NodeProblems.Disk);
        await Eventually.HoldsAsync(() => Conditions[0].Status == "False", "it is cleared");

        Assert.Equal([NodeProblems.Disk, "Ready"], Conditions.Select(condition => condition.Type));
        Assert.Equal(2, _api.Writes.Count());
    }

    [Fact]
    public async Task A_report_survives_an_outage_and_a_recreated_node()
    {
        var calls = 0;
        Register();
        _api.Intercept = _ => Interlocked.Increment(ref calls) < 3 ? new ApiUnavailableException("down") : null;
        _reporter.Report(s_problem);
        await UntilAsync("Hung");
        var since = Conditions[0].LastTransitionTime;

        _reporter.Report(s_problem with { Reason = "Failing" });
        await UntilAsync("Failing");
        Assert.Equal(since, Conditions[0].LastTransitionTime);

        _api.Remove<Node>(null, "node-1");
        Register();
        await UntilAsync("Failing");
    }

    [Fact]
    public async Task A_problem_that_a_restore_brings_back_is_cleared_again()
    {
        Register();
        _reporter.Report(s_problem);
        await UntilAsync("Hung");
        var saved = await _api.GetAsync<Node>(null, "node-1", _stop.Token);
        _reporter.Clear(NodeProblems.Disk);
        await UntilAsync("Recovered");

        _api.Remove<Node>(null, "node-1");
        _api.Seed(
            new Node
            {
                Metadata = new() { Name = "node-1" },
                Status = saved.Status,
            }
        );

        await UntilAsync("Recovered");
    }

    private void Register() =>
        _api.Seed(
            new Node
            {
                Metadata = new() { Name = "node-1" },
                Status = new() { Conditions = [new() { Type = "Ready", Status = "True" }] },
            }
        );

    private Task UntilAsync(string reason) =>
        Eventually.HoldsAsync(
            () =>
            {
                _time.Advance(TimeSpan.FromMilliseconds(500));
                return Conditions[0].Reason == reason;
            },
            $"the reason is {reason}"
        );
}
