using System.Collections.Concurrent;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Proxy.Services;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Proxy.Tests;

/// <summary>The API and a proxy's copies of it.</summary>
internal sealed class RunningInformers : IEventRecorder, IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _running;

    public RunningInformers()
    {
        Factory = new InformerFactory(Api, NullLoggerFactory.Instance, TimeProvider.System);
        Slices = new ServiceSlices(Factory);
        Switches = new SwitchWatch(Factory);
        _ = (Factory.For<Node>(), Factory.For<Service>());
        _running = Factory.RunAsync(_stop.Token);
    }

    public TestApi Api { get; } = new();

    public InformerFactory Factory { get; }

    public ServiceSlices Slices { get; }

    public SwitchWatch Switches { get; }

    public ConcurrentQueue<string> Events { get; } = new();

    public void Event(IKubernetesObject regarding, string type, string reason, string message, string? fieldPath = null) =>
        Events.Enqueue($"{regarding.Kind} {regarding.Metadata.Name} {reason}: {message}");

    public Task TurnOffAsync(FailoverSwitch setting)
    {
        var holder = Api.Peek<Namespace>(null, FailoverSwitches.NamespaceName)!;
        holder.Metadata.Annotations = new() { [setting.Annotation] = "false" };
        Api.Seed(holder);
        return Eventually.HoldsAsync(() => !Switches.IsOn(setting), "the switch is off");
    }

    /// <summary>Stores an object, and waits until the copy has it.</summary>
    public Task SeedAsync<T>(T obj)
        where T : class, IKubernetesObject<T>
    {
        var stored = Api.Seed(obj).Metadata;
        return Eventually.HoldsAsync(() => Factory.For<T>().Indexer.Get(stored.Namespace, stored.Name!)?.Metadata.ResourceVersion == stored.ResourceVersion, "the copy has it");
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        await Api.DisposeAsync();
        _stop.Dispose();
    }
}
