using System.Collections.Concurrent;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Component.Checkpoints;
using Trireme.Component.Lifetime;
using Trireme.Kubelet.Devices.Claims;
using Trireme.Kubelet.Plugins;

namespace Trireme.Kubelet.Devices;

/// <summary>Connects device plugins and DRA drivers to the lifecycle of pods.</summary>
internal sealed class DeviceHost : IAsyncDisposable
{
    private const UnixFileMode RootOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    private readonly KubeletPaths _paths;
    private readonly IEventRecorder _events;
    private readonly TimeProvider _time;
    private readonly ILoggerFactory _loggers;
    private readonly DeviceAllocator _allocator;
    private readonly ClaimManager _claims;
    private readonly SliceCleaner _slices;

    // The pods that request devices, each with the reason why it waits; null once it has them.
    private readonly ConcurrentDictionary<string, string?> _pods = new(StringComparer.Ordinal);

    public DeviceHost(
        string nodeName,
        KubeletPaths paths,
        PluginWatcher watcher,
        IApiClient client,
        IEventRecorder events,
        TimeProvider time,
        ILoggerFactory loggers
    )
    {
        (_paths, _events, _time, _loggers) = (paths, events, time, loggers);
        Directory.CreateDirectory(paths.DevicePlugins, RootOnly);
        Directory.CreateDirectory(paths.PodResources, RootOnly);
        var logger = loggers.CreateLogger<DeviceHost>();
        var drivers = new DraDrivers(OnChanged, time);
        Plugins = new(new CheckpointStore(paths.Checkpoints), OnChanged, time, logger);
        _allocator = new(paths, Plugins);
        _claims = new(paths, drivers, client);
        _slices = new(nodeName, drivers.Reachable, client, time, logger);
        watcher.Handlers["DevicePlugin"] = Plugins.AcceptAsync;
        watcher.Handlers["DRAPlugin"] = (offer, _) => Task.FromResult(drivers.Accept(offer));
    }

    public DevicePluginRegistry Plugins { get; }

    public Action<string>? WakePod { get; set; }

    public Action? WakeNode { get; set; }

    public Task RunAsync(Func<IEnumerable<Pod>> activePods, CancellationToken cancellationToken) =>
        Loops.RunTogetherAsync(
            cancellationToken,
            _slices.RunAsync,
            stop => new RegistrationService(_paths.DevicePlugins, Plugins, _time).RunAsync(_loggers, stop),
            stop =>
                SocketServer.RunAsync(
                    Path.Combine(_paths.PodResources, "kubelet.sock"),
                    new PodResourcesService(activePods, Plugins, _allocator, _claims),
                    server => server.MapGrpcService<PodResourcesService>(),
                    _time,
                    _loggers,
                    stop
                )
        );

    /// <summary>Gets a pod's devices ready. If that fails, an event says why.</summary>
    /// <param name="pod">The pod, with its status from the API.</param>
    /// <param name="isRunning">Whether its sandbox runs, which proves that the machine has not rebooted.</param>
    /// <param name="cancellationToken">Ends the wait for plugins.</param>
    public async Task<bool> TryPrepareAsync(Pod pod, bool isRunning, CancellationToken cancellationToken)
    {
        var needsDevices = pod.Spec?.ResourceClaims is [_, ..] || pod.AllContainers().Any(NeedsDevices);
        if (!needsDevices || _pods.GetOrAdd(pod.Uid(), "the devices are not prepared") is null)
        {
            return true;
        }

        var reason = "FailedAllocateDevices";
        try
        {
            await _allocator.AllocateAsync(pod, isRunning, cancellationToken);
            reason = "FailedPrepareDynamicResources";
            await _claims.PrepareAsync(pod, isRunning, cancellationToken);
            _pods[pod.Uid()] = null;
            return true;
        }
        catch (Exception e) when (e is IOException or ApiException or ApiUnavailableException)
        {
            _pods[pod.Uid()] = e.Message;
            _events.Event(pod, "Warning", reason, $"Waiting for devices: {e.Message}");
            return false;
        }
    }

    /// <summary>Adds its devices to a container that is about to be created.</summary>
    /// <exception cref="IOException">The container must not start yet.</exception>
    public async Task ConfigureAsync(
        Cri.V1.ContainerConfig config,
        Pod pod,
        Container container,
        CancellationToken cancellationToken
    )
    {
        if (NeedsDevices(container) && _pods.GetValueOrDefault(pod.Uid()) is { } problem)
        {
            throw new IOException(problem);
        }

        foreach (var allocation in _allocator.Of(pod, container.Name))
        {
            if (allocation.NeedsPreStart)
            {
                await Plugins.Get(allocation.Resource).PreStartAsync(allocation.Devices.Keys, cancellationToken);
            }

            allocation.ApplyTo(config, _paths);
        }

        var claimed = _claims.Of(pod, container.Name).SelectMany(claim => claim.DevicesOf(container.Name));
        config.CdiDevices.AddRange(
            claimed.SelectMany(device => device.CdiIds).Distinct().Select(id => new Cri.V1.CDIDevice { Name = id })
        );
    }

    /// <summary>A variable that a device plugin sets, for <c>$(NAME)</c> in the container's command.</summary>
    public string? VariableOf(Pod pod, Container container, string name) =>
        _allocator
            .Of(pod, container.Name)
            .Select(allocation => allocation.Variable(name))
            .FirstOrDefault(value => value is not null);

    /// <summary>Frees the devices of a pod whose containers have all stopped.</summary>
    /// <exception cref="IOException">A claim is still prepared. Call again.</exception>
    public async Task ReleaseAsync(Pod pod, CancellationToken cancellationToken)
    {
        _allocator.Release(pod.Uid());
        try
        {
            await _claims.UnprepareAsync(pod.Uid(), cancellationToken);
        }
        catch (IOException e) when (pod.Spec is not null)
        {
            _pods.TryAdd(pod.Uid(), null);
            _events.Event(pod, "Warning", "FailedUnprepareDynamicResources", e.Message);
            throw;
        }

        if (_pods.TryRemove(pod.Uid(), out _))
        {
            OnChanged();
        }
    }

    /// <summary>The status to publish, with the health of the pod's devices.</summary>
    public PodStatus Report(Pod pod, PodStatus generated, PodStatus? before)
    {
        if (pod.Spec?.ResourceClaims is null or [] && !pod.AllContainers().Any(NeedsDevices))
        {
            return generated;
        }

        var status = generated.Clone();
        foreach (var container in ContainersOf(status))
        {
            // After the release, the last health stays to explain why a pod failed.
            List<ResourceStatus> health =
            [
                .. _allocator.HealthOf(pod, container.Name),
                .. _claims.HealthOf(pod, container.Name),
            ];
            container.AllocatedResourcesStatus =
                health.Count > 0
                    ? health
                    : ContainersOf(before).FirstOrDefault(old => old.Name == container.Name)?.AllocatedResourcesStatus;
        }

        // A terminal phase lets the control plane give the claims' devices to another pod.
        if (status.Phase is PodPhase.Failed or PodPhase.Succeeded && _claims.Holds(pod.Uid()))
        {
            (status.Phase, status.Reason, status.Message) = (
                before?.Phase ?? PodPhase.Running,
                before?.Reason,
                before?.Message
            );
        }

        return status;
    }

    public ValueTask DisposeAsync() => _claims.DisposeAsync();

    private static IEnumerable<ContainerStatus> ContainersOf(PodStatus? status) =>
        (status?.InitContainerStatuses ?? []).Concat(status?.ContainerStatuses ?? []);

    private static bool NeedsDevices(Container container) =>
        container.Resources?.Claims is [_, ..]
        || (container.Resources?.Limits ?? [])
            .Concat(container.Resources?.Requests ?? [])
            .Any(resource => resource.Key.Contains('/', StringComparison.Ordinal));

    private void OnChanged()
    {
        _slices.Wake();
        WakeNode?.Invoke();
        foreach (var uid in _pods.Keys)
        {
            WakePod?.Invoke(uid);
        }
    }
}
