using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client.Events;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Client.Tests.Events;

public sealed class EventRecorderTests : IAsyncDisposable
{
    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2026, 1, 1, 0, 0, 0, TimeSpan.Zero));
    private readonly CancellationTokenSource _stop = new();
    private readonly TestApi _api;
    private readonly EventRecorder _recorder;
    private readonly Task _running;

    public EventRecorderTests()
    {
        _api = new TestApi(_time, "ns");
        _recorder = new EventRecorder(_api, "kubelet", "n1", NullLogger.Instance, _time);
        _running = _recorder.RunAsync(_stop.Token);
    }

    [Fact]
    public async Task Equal_events_are_counted_in_one_object()
    {
        for (var i = 0; i < 3; i++)
        {
            _recorder.Event(Pod("a"), "Warning", "BackOff", "Back-off restarting failed container");
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        await UntilAsync(() => _api.PeekAll<Event>() is [{ Count: 3 }]);
        var written = _api.PeekAll<Event>()[0];
        Assert.Equal("ns", written.Metadata.Namespace);
        Assert.Equal("u-a", written.InvolvedObject!.Uid);
        Assert.Equal("kubelet", written.Source!.Component);
        Assert.True(written.LastTimestamp > written.FirstTimestamp);
    }

    [Fact]
    public async Task A_series_that_has_ended_is_forgotten_and_a_crash_loop_is_not()
    {
        _recorder.Event(Pod("quiet"), "Normal", "Started", "x");
        for (var count = 1; count <= 5; count++)
        {
            _recorder.Event(Pod("looping"), "Normal", "Started", "x");
            await UntilAsync(() => CountsOf("looping").Sum() == count);
            _time.Advance(TimeSpan.FromMinutes(5.5));
        }

        _recorder.Event(Pod("quiet"), "Normal", "Started", "x");
        await UntilAsync(() => CountsOf("quiet").Sum() == 2);
        Assert.Equal([1, 1], CountsOf("quiet"));
        Assert.Equal([5], CountsOf("looping"));

        int[] CountsOf(string pod) => [.. _api.PeekAll<Event>().Where(e => e.InvolvedObject!.Name == pod).Select(e => e.Count)];
    }

    [Fact]
    public async Task A_flood_about_one_object_is_cut_off_and_others_are_not()
    {
        for (var i = 0; i < 200; i++)
        {
            _recorder.Event(Pod("noisy"), "Normal", $"Reason{i}", "x");
        }

        _recorder.Event(Pod("calm"), "Normal", "Started", "x");
        await UntilAsync(() => _api.PeekAll<Event>().Any(e => e.InvolvedObject!.Name == "calm"));
        Assert.Equal(25, _api.PeekAll<Event>().Count(e => e.InvolvedObject!.Name == "noisy"));
    }

    [Fact]
    public async Task A_flood_stays_cut_off_among_the_events_of_thousands_of_others()
    {
        for (var i = 0; i < 5000; i++)
        {
            _recorder.Event(Pod("noisy"), "Normal", $"Reason{i}", "x");
            _recorder.Event(Pod($"other-{i}"), "Normal", "Started", "x");
        }

        await UntilAsync(() => _api.PeekAll<Event>().Any(e => e.InvolvedObject!.Name == "other-4999"));
        Assert.Equal(25, _api.PeekAll<Event>().Count(e => e.InvolvedObject!.Name == "noisy"));
    }

    [Fact]
    public async Task Many_alike_events_end_up_in_a_combined_one()
    {
        for (var i = 0; i < 15; i++)
        {
            _recorder.Event(Pod("a"), "Normal", "Pulled", $"image {i}");
        }

        await UntilAsync(() => _api.PeekAll<Event>().Any(e => e.Count == 5));
        Assert.Equal(11, _api.PeekAll<Event>().Count);
        Assert.StartsWith("(combined from similar events)", _api.PeekAll<Event>().Single(e => e.Count == 5).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_api_that_is_away_costs_events_and_nothing_else()
    {
        _api.Unreachable = true;
        _recorder.Event(Pod("a"), "Normal", "Lost", "x");
        await UntilAsync(() => _api.Requests.Count > 0);
        _api.Unreachable = false;
        _recorder.Event(Pod("a"), "Normal", "Kept", "x");

        await UntilAsync(() => _api.PeekAll<Event>() is [{ Reason: "Kept" }]);
    }

    [Fact]
    public async Task A_burst_waits_to_be_written_and_what_finds_no_room_is_counted_in_the_log()
    {
        using var log = new LogLines();
        var recorder = new EventRecorder(_api, "scheduler", null, log, _time);
        for (var i = 1; i < EventRecorder.MaxWaiting; i++)
        {
            recorder.Event(Pod("noisy"), "Normal", "Scheduled", "x");
        }

        foreach (var name in (string[])["last", "dropped", "dropped-too"])
        {
            recorder.Event(Pod(name), "Normal", "Scheduled", "x");
        }

        var running = recorder.RunAsync(_stop.Token);
        await UntilAsync(() => _api.PeekAll<Event>().Any(e => e.InvolvedObject!.Name == "last"));
        await _stop.CancelAsync();
        await running;

        Assert.StartsWith("Dropped 2 events from scheduler", Assert.Single(log.All), StringComparison.Ordinal);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        await _api.DisposeAsync();
        _stop.Dispose();
    }

    private static Pod Pod(string name) => new() { Metadata = new ObjectMeta { Namespace = "ns", Name = name, Uid = "u-" + name } };

    private static Task UntilAsync(Func<bool> holds) => Eventually.HoldsAsync(holds, "the recorder gets there");
}
