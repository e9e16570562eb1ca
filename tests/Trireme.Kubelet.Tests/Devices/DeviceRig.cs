using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Devices;
using Trireme.Kubelet.Plugins;
using Trireme.Kubelet.Tests.Workers;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Devices;

/// <summary>A pod syncer with devices, on a fake runtime. Plugins talk to it over real sockets.</summary>
internal sealed class DeviceRig : IAsyncDisposable
{
    private readonly List<Background> _started = [];

    public DeviceRig() => Kubelet = new(devices: CreateHost);

    public SyncerRig Kubelet { get; }

    public DeviceHost Host { get; private set; } = null!;

    public PluginWatcher Watcher { get; private set; } = null!;

    public List<Pod> Pods { get; } = [];

    /// <summary>Replaces <see cref="Host"/> from the checkpoints. The syncer keeps the old one.</summary>
    public void Restart() => CreateHost(Kubelet);

    public Background Start(Func<CancellationToken, Task> run)
    {
        _started.Add(new(run));
        return _started[^1];
    }

    public async Task<Background> ServeAsync<T>(string path, T service, Action<WebApplication> map)
        where T : class
    {
        var server = Start(stop =>
            SocketServer.RunAsync(path, service, map, TimeProvider.System, NullLoggerFactory.Instance, stop)
        );
        await UntilListeningAsync(path);
        return server;
    }

    public static Task UntilListeningAsync(string path) =>
        Eventually.HoldsAsync(
            () => File.Exists(path) && !File.GetUnixFileMode(path).HasFlag(UnixFileMode.UserExecute),
            $"{path} listens"
        );

    /// <summary>Does what the plugin watcher does for a new socket.</summary>
    public async Task<Background> OfferAsync(string type, string name, string version, string path)
    {
        var offer = new PluginOffer(
            name,
            [version],
            path,
            new(path, TimeProvider.System),
            DateTime.UnixEpoch.AddSeconds(_started.Count)
        );
        return Start((await Watcher.Handlers[type](offer, TestContext.Current.CancellationToken)).Invoke);
    }

    /// <summary>A pod whose container has the pod's name.</summary>
    public Pod AddPod(string name, ResourceRequirements resources)
    {
        var pod = Tests.Pods.Make(name);
        (pod.Metadata.Name, pod.Metadata.Uid, pod.Spec!.Containers![0].Resources) = (name, name, resources);
        Pods.Add(pod);
        return pod;
    }

    public async Task<Cri.V1.ContainerConfig> ConfigureAsync(Pod pod, Container? container = null)
    {
        var config = new Cri.V1.ContainerConfig();
        await Host.ConfigureAsync(config, pod, container ?? pod.Containers()[0], TestContext.Current.CancellationToken);
        return config;
    }

    public Task<bool> TryPrepareAsync(Pod pod, bool isRunning = false) =>
        Host.TryPrepareAsync(pod, isRunning, TestContext.Current.CancellationToken);

    public async Task AssertWaitsAsync(Pod pod, string reason)
    {
        Assert.False(await TryPrepareAsync(pod));
        var error = await Assert.ThrowsAsync<IOException>(() => ConfigureAsync(pod));
        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var task in Enumerable.Reverse(_started))
        {
            await task.DisposeAsync();
        }

        await Host.DisposeAsync();
        await Kubelet.DisposeAsync();
    }

    private DeviceHost CreateHost(SyncerRig kubelet)
    {
        Directory.CreateDirectory(kubelet.Paths.Pods);
        Watcher = new(kubelet.Paths, TimeProvider.System, NullLogger<PluginWatcher>.Instance);
        return Host = new(
            "node-1",
            kubelet.Paths,
            Watcher,
            kubelet.Api,
            kubelet,
            TimeProvider.System,
            NullLoggerFactory.Instance
        );
    }

    internal sealed class Background : IAsyncDisposable
    {
        private readonly CancellationTokenSource _stop = new();
        private readonly Task _task;

        public Background(Func<CancellationToken, Task> run) => _task = run(_stop.Token);

        public async ValueTask DisposeAsync()
        {
            await _stop.CancelAsync();
            await _task.ConfigureAwait(
                ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
            );
        }
    }
}
