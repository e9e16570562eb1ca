using System.Collections.Concurrent;
using System.Globalization;
using k8s;
using k8s.Models;

namespace Trireme.EndToEnd.Traffic;

/// <summary>A client that writes and reads all the time through the highly available endpoint, and remembers what was acknowledged.</summary>
/// <remarks>Each write adds its own key to a ConfigMap. No key is written twice, so a later write cannot hide a loss.</remarks>
internal sealed class Writer : IAsyncDisposable
{
    /// <summary>An object for each write would leave tens of thousands in the shared lab.</summary>
    public const int WritesPerObject = 50;

    /// <summary>Every write of five seconds: the virtual IP leaves a stalled server after four. A slower host sends fewer.</summary>
    public const int FailuresPerMove = 100;

    private readonly string _id = Guid.NewGuid().ToString("N")[..8];
    private readonly Kubernetes _client;
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentQueue<int> _acknowledged = new();
    private readonly Task _writing;
    private readonly Task _reading;
    private readonly Kubernetes _reader;
    private readonly Gaps _writeGaps;
    private readonly Gaps _readGaps;
    private (long Time, int Failures) _begun = (TimeProvider.System.GetTimestamp(), 0);
    private int _writes;
    private readonly ConcurrentQueue<string> _failures = [];

    /// <param name="kubeconfig">Of whom it writes as.</param>
    /// <param name="patience">How long it waits for an answer before it counts the request as failed; null for as long as somebody would who asks again.</param>
    /// <param name="time">Measures the gaps.</param>
    public Writer(string kubeconfig, TimeSpan? patience = null, TimeProvider? time = null)
    {
        time ??= TimeProvider.System;
        (_writeGaps, _readGaps) = (new Gaps(time), new Gaps(time));
        var configuration = KubernetesClientConfiguration.BuildConfigFromConfigFile(kubeconfig);
        _client = new Kubernetes(configuration, new WholeResponseHandler()) { HttpClient = { Timeout = patience ?? TimeSpan.FromSeconds(3) } };
        _reader = new Kubernetes(configuration, new WholeResponseHandler()) { HttpClient = { Timeout = _client.HttpClient.Timeout } };
        (_writing, _reading) = (Task.Run(RunAsync), Task.Run(ReadAsync));
    }

    /// <summary>Writes that were acknowledged so far.</summary>
    public int Writes => Volatile.Read(ref _writes);

    /// <summary>Every request that failed so far, and how.</summary>
    public IReadOnlyCollection<string> Failures => _failures;

    /// <summary>The label selector of this writer's ConfigMaps.</summary>
    public string Selector => $"writer={_id}";

    /// <summary>The ConfigMap that holds a write, counted from 0.</summary>
    public string ObjectOf(int write) => $"writer-{_id}-{write / WritesPerObject}";

    /// <summary>Waits until so many more writes are acknowledged.</summary>
    public Task AwaitWritesAsync(int more)
    {
        var target = Writes + more;
        return LabFixture.EventuallyAsync($"{more} more acknowledged writes", LabFaults.Deadline, async () =>
        {
            await (_writing.IsFaulted ? _writing : Task.CompletedTask);
            return (Writes >= target, $"{Writes} of {target}");
        });
    }

    /// <summary>A scenario begins: what was before does not count.</summary>
    public void Begin()
    {
        _writeGaps.Take();
        _readGaps.Take();
        _begun = (TimeProvider.System.GetTimestamp(), _failures.Count);
    }

    /// <summary>A scenario is over: writes go on, none is lost, and its figures go into <see cref="GuaranteesPage"/>. The next one begins.</summary>
    /// <param name="scenario">Its row in the page.</param>
    /// <param name="gapBound">For writes and for reads; by default <see cref="LabFaults.MaintenanceGapBound"/>.</param>
    /// <returns>The longest time between two acknowledged writes.</returns>
    public async Task<TimeSpan> ConcludeAsync(string scenario, TimeSpan? gapBound = null)
    {
        var bound = gapBound ?? LabFaults.MaintenanceGapBound;
        var gap = await _writeGaps.CheckAsync($"{scenario}, writes", bound, _writing);
        var readGap = await _readGaps.CheckAsync($"{scenario}, reads", bound, _reading);
        var recovery = TimeProvider.System.GetElapsedTime(_begun.Time);
        await VerifyAsync();
        GuaranteesPage.Note(scenario, gap.TotalSeconds, readGap.TotalSeconds, _failures.Count - _begun.Failures, Math.Ceiling(recovery.TotalSeconds));
        Begin();
        return gap;
    }

    /// <summary>Reads every object that was acknowledged; all must be there with the acknowledged content.</summary>
    public async Task VerifyAsync()
    {
        await (_writing.IsFaulted ? _writing : Task.CompletedTask);
        var expected = _acknowledged.ToArray();
        Assert.True(expected.Length > 0, "no write was acknowledged");
        var found = await LabRetry.RunAsync(async () =>
        {
            using var list = await _client.CoreV1.ListNamespacedConfigMapWithHttpMessagesAsync("default", labelSelector: Selector);
            return IsUnconfirmed(list.Response) ? throw new HttpRequestException("served from cache") : list.Body;
        });
        var objects = found.Items.ToDictionary(i => i.Metadata.Name);
        var lost = expected.Where(write => !Holds(objects.GetValueOrDefault(ObjectOf(write)), write)).ToList();
        Assert.True(lost.Count == 0, $"{lost.Count} of {expected.Length} acknowledged writes are lost: {string.Join(", ", lost.Take(20))}.");
    }

    /// <summary>Fails if more requests failed than so many moves of the virtual IP explain.</summary>
    public void CheckFailures(int moves)
    {
        // All machines share the processors here, and a stall can cost a connection.
        var allowed = (Writes / 1000) + (moves * FailuresPerMove);
        Assert.True(_failures.Count <= allowed, $"{_failures.Count} requests failed, and {allowed} may:\n{string.Join('\n', _failures)}");
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_writing, _reading).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _client.Dispose();
        _reader.Dispose();
        _stop.Dispose();
    }

    private async Task RunAsync()
    {
        // Unpaced, one writer takes a whole CPU from the machines whose recovery the test waits for.
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        for (var n = 0; !_stop.IsCancellationRequested && await pace.WaitForNextTickAsync(); n++)
        {
            try
            {
                await WriteAsync(n);
                _acknowledged.Enqueue(n);
                await ReadBackAsync(n);
                Interlocked.Increment(ref _writes);
                _writeGaps.Succeeded();
            }
            catch (Exception e) when (IsFailure(e))
            {
                _failures.Enqueue($"{TimeProvider.System.GetUtcNow():HH:mm:ss.fff} {e.Message} {e.InnerException?.Message}");
            }
        }
    }

    // On a connection of its own, so that it does not wait behind a write.
    private async Task ReadAsync()
    {
        while (!_stop.IsCancellationRequested)
        {
            try
            {
                await Task.Delay(50);
                await _reader.CoreV1.ReadNamespaceAsync("default", cancellationToken: _stop.Token);
                _readGaps.Succeeded();
            }
            catch (Exception e) when (IsFailure(e))
            {
                // The gap grows.
            }
        }
    }

    private static bool IsFailure(Exception e) => e is HttpRequestException or k8s.Autorest.HttpOperationException or OperationCanceledException or IOException;

    private static string KeyOf(int write) => write.ToString(CultureInfo.InvariantCulture);

    private bool Holds(V1ConfigMap? map, int write) => map?.Data is { } data && data.TryGetValue(KeyOf(write), out var value) && value == _id;

    private async Task WriteAsync(int write)
    {
        var name = ObjectOf(write);
        var map = new V1ConfigMap
        {
            Metadata = new V1ObjectMeta { Name = name, Labels = new Dictionary<string, string> { ["writer"] = _id } },
            Data = new Dictionary<string, string> { [KeyOf(write)] = _id },
        };
        try
        {
            await _client.CoreV1.PatchNamespacedConfigMapAsync(new V1Patch(KubernetesJson.Serialize(map), V1Patch.PatchType.MergePatch), name, "default", cancellationToken: _stop.Token);
        }
        catch (k8s.Autorest.HttpOperationException e) when (e.Response.StatusCode == System.Net.HttpStatusCode.NotFound)
        {
            await _client.CoreV1.CreateNamespacedConfigMapAsync(map, "default", cancellationToken: _stop.Token);
        }
    }

    private async Task ReadBackAsync(int write)
    {
        using var read = await _client.CoreV1.ReadNamespacedConfigMapWithHttpMessagesAsync(ObjectOf(write), "default", cancellationToken: _stop.Token);
        Assert.True(IsUnconfirmed(read.Response) || Holds(read.Body, write), $"acknowledged write {write} is missing from the next read");
    }

    // A server that cannot ask the store answers from its cache, and says that this may be old.
    private static bool IsUnconfirmed(HttpResponseMessage response) =>
        response.Headers.TryGetValues("Warning", out var warnings) && warnings.Any(w => w.Contains("served from cache", StringComparison.Ordinal));
}

/// <summary>Repeats a read while a fault still shows.</summary>
internal static class LabRetry
{
    public static async Task<T> RunAsync<T>(Func<Task<T>> read)
    {
        for (var attempt = 0; ; attempt++)
        {
            try
            {
                return await read();
            }
            catch (Exception e) when (attempt < 240 && e is HttpRequestException or k8s.Autorest.HttpOperationException or OperationCanceledException or IOException)
            {
                await Task.Delay(250);
            }
        }
    }
}
