using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Component.Metrics;
using Trireme.Controllers.Runtime;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Controllers.Tests;

/// <summary>Controllers against the API of a test, under a clock that the test moves.</summary>
internal sealed class ControllerHarness : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly List<Task> _running = [];
    private readonly List<IController> _controllers = [];
    private CancellationTokenSource _term = new();
    private Task _leading = Task.CompletedTask;

    public ControllerHarness(ControllerManagerOptions? options = null)
    {
        Time = new FakeTimeProvider(new DateTimeOffset(2026, 1, 2, 3, 4, 5, TimeSpan.Zero));
        Api = new TestApi(options?.FeatureGates ?? default, Time);
        Informers = new InformerFactory(Api, NullLoggerFactory.Instance, Time, new Random(1), ControllerProjections.All);
        Context = new ControllerContext
        {
            Options = options ?? new ControllerManagerOptions(),
            Client = Api,
            Informers = Informers,
            EventRecorder = _ => Events,
            LoggerFactory = NullLoggerFactory.Instance,
            TimeProvider = Time,
            NewRandom = () => new Random(1),
            Metrics = new ControllerMetrics(new MetricsRegistry()),
        };
    }

    public FakeTimeProvider Time { get; }

    public TestApi Api { get; }

    public InformerFactory Informers { get; }

    public ControllerContext Context { get; }

    public RecordedEvents Events { get; } = new();

    /// <summary>Plays the kubelets: what happens to pods between two looks.</summary>
    public Action<Pod>? Kubelet { get; set; }

    /// <summary>Asked after each step of the clock, which only crawls until this holds.</summary>
    public Func<bool> KeepsUp { get; set; } = static () => true;

    public CancellationToken Token => _stop.Token;

    public T Add<T>(Func<ControllerContext, T> create)
        where T : IController
    {
        var controller = create(Context);
        _controllers.Add(controller);
        return controller;
    }

    public async Task StartAsync()
    {
        _running.Add(Informers.RunAsync(_stop.Token));
        await Informers.WaitForSyncAsync(_stop.Token);
        StartTerm();
    }

    /// <summary>Leadership is lost: nobody acts, informers go on.</summary>
    public async Task EndTermAsync()
    {
        await _term.CancelAsync();
        await _leading;
    }

    /// <summary>Leadership is won, perhaps again.</summary>
    public void StartTerm()
    {
        _term.Dispose();
        _term = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
        _leading = Task.WhenAll(_controllers.Select(c => c.RunAsync(_term.Token)));
    }

    /// <summary>Changes an object as a user does: again, when a controller wrote it in between.</summary>
    public async Task ChangeAsync<T>(string name, Action<T> change, bool status = false)
        where T : class, IKubernetesObject<T>
    {
        while (true)
        {
            var obj = Api.Peek<T>(Objects.Ns, name)!;
            change(obj);
            try
            {
                _ = status ? await Api.UpdateStatusAsync(obj, Token) : await Api.UpdateAsync(obj, Token);
                return;
            }
            catch (ApiException e) when (e.IsConflict)
            {
                // Once more, with what is there now.
            }
        }
    }

    /// <summary>Waits until something holds, while kubelets work and time passes.</summary>
    /// <remarks>
    /// After 1500 steps, or once it shows the time <c>by</c>, the clock only crawls: controllers that a busy machine holds back can catch up, and it does not run away from them.
    /// </remarks>
    public async Task UntilAsync(Func<bool> holds, TimeSpan? step = null, string? because = null, DateTimeOffset? by = null)
    {
        for (var i = 0; i < 1500 && Time.GetUtcNow() < (by ?? DateTimeOffset.MaxValue); i++)
        {
            if (holds())
            {
                return;
            }

            await StepAsync(step ?? TimeSpan.FromMilliseconds(20));
        }

        await CrawlAsync(holds, because ?? "what the test waits for");
    }

    /// <summary>Waits for an event. One is recorded when the write that it tells of has been answered, so who sees that write does not see the event yet.</summary>
    public Task UntilEventAsync(
        Func<(string Object, string Type, string Reason, string Message), bool> matches, TimeSpan? step = null,
        [CallerArgumentExpression(nameof(matches))] string? because = null) =>
        UntilAsync(() => Events.All.Any(matches), step, because);

    /// <summary>Lets everything that is under way come to rest, then checks that something still holds.</summary>
    public async Task StaysAsync(Func<bool> holds, TimeSpan duration, TimeSpan? step = null)
    {
        var each = step ?? TimeSpan.FromMilliseconds(250);
        for (var passed = TimeSpan.Zero; passed < duration; passed += each)
        {
            await StepAsync(each);
            Assert.True(holds());
        }
    }

    /// <summary>Whether a cache shows all objects of its kind as they are stored.</summary>
    public bool IsCurrent<T>(IIndexer<T> cache)
        where T : class, IKubernetesObject<T> =>
        cache.List().Select(o => o.Metadata.ResourceVersion).ToHashSet().SetEquals(Api.PeekAll<T>().Select(o => o.Metadata.ResourceVersion));

    /// <summary>A kubelet under which every pod runs and is ready at once, and ends at once when told to.</summary>
    public void ReadyKubelet(Pod pod)
    {
        if (pod.Metadata.DeletionTimestamp is not null)
        {
            Api.Remove<Pod>(pod.Metadata.Namespace, pod.Metadata.Name!);
        }
        else if (!pod.IsReady())
        {
            SetReady(pod, true);
        }
    }

    public void SetReady(Pod pod, bool ready)
    {
        var changed = pod.Clone();
        changed.Spec ??= new PodSpec();
        changed.Spec.NodeName = string.IsNullOrEmpty(changed.Spec.NodeName) ? "n1" : changed.Spec.NodeName;
        changed.Status = new PodStatus
        {
            Phase = PodPhase.Running,
            PodIP = "10.0.0." + (1 + (Math.Abs(pod.Metadata.Name!.GetHashCode(StringComparison.Ordinal)) % 250)),
            Conditions = [new PodCondition { Type = "Ready", Status = ready ? "True" : "False", LastTransitionTime = Time.GetUtcNow() }],
        };
        Api.Seed(changed);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll([.. _running, _leading]);
        await Api.DisposeAsync();
        _term.Dispose();
        _stop.Dispose();
    }

    private async Task StepAsync(TimeSpan step)
    {
        Work();
        Time.Advance(step);
        await Task.Delay(3);
        await CrawlAsync(KeepsUp, "the controllers keep up");
    }

    // It does not stand still, for a try that has failed waits for it.
    private Task CrawlAsync(Func<bool> holds, string what) => Eventually.HoldsAsync(
        () =>
        {
            if (holds())
            {
                return true;
            }

            Work();
            Time.Advance(TimeSpan.FromMilliseconds(5));
            return false;
        },
        what);

    private void Work()
    {
        if (Kubelet is { } kubelet)
        {
            foreach (var pod in Api.PeekAll<Pod>())
            {
                kubelet(pod);
            }
        }
    }
}

internal sealed class RecordedEvents : IEventRecorder
{
    private readonly List<(string Object, string Type, string Reason, string Message)> _events = [];

    public IReadOnlyList<(string Object, string Type, string Reason, string Message)> All
    {
        get
        {
            lock (_events)
            {
                return [.. _events];
            }
        }
    }

    public void Event(IKubernetesObject regarding, string type, string reason, string message, string? fieldPath = null)
    {
        lock (_events)
        {
            _events.Add((regarding.Metadata.Name!, type, reason, message));
        }
    }
}
