using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;
using Grpc.Core;
using Grpc.Net.Client;
using Trireme.Kubelet.Cri.V1;
using Trireme.Primitives;

namespace Trireme.Kubelet.Cri;

/// <summary><see cref="ICri"/> over the runtime's unix socket.</summary>
/// <remarks>
/// One HTTP/2 connection for all calls. It is made anew by the next call after the runtime was restarted: reconnecting is left to
/// <see cref="SocketsHttpHandler"/>, without gRPC's own growing back-off, since a connect to a local socket costs nothing.
/// </remarks>
internal sealed class CriClient : ICri, IDisposable
{
    /// <summary>Deadline of calls that only ask.</summary>
    private static readonly TimeSpan s_query = TimeSpan.FromSeconds(30);

    /// <summary>Deadline of calls that start and stop things; CNI plugins and slow disks live inside it. Upstream's runtimeRequestTimeout.</summary>
    private static readonly TimeSpan s_action = TimeSpan.FromMinutes(2);

    private static readonly Counter<long> s_total = Meters.Shared.CreateCounter<long>(
        "kubelet_runtime_operations_total", null, "Cumulative number of runtime operations by operation type.");

    private static readonly Counter<long> s_errors = Meters.Shared.CreateCounter<long>(
        "kubelet_runtime_operations_errors_total", null, "Cumulative number of runtime operation errors by operation type.");

    private static readonly Histogram<double> s_seconds = Meters.Shared.CreateHistogram<double>(
        "kubelet_runtime_operations_duration_seconds", "s", "Duration in seconds of runtime operations. Broken down by operation type.");

    private static readonly ConcurrentDictionary<string, string> s_operations = new(StringComparer.Ordinal);

    private readonly GrpcChannel _channel;
    private readonly RuntimeService.RuntimeServiceClient _runtime;
    private readonly ImageService.ImageServiceClient _images;
    private readonly TimeProvider _time;

    // A hundred sandboxes at once are not made sooner: all are done last, and meanwhile probes fail for want of a processor.
    private readonly FairPlaces _sandboxes;

    /// <param name="endpoint">Path of the socket, with or without <c>unix://</c>.</param>
    /// <param name="time">Clock of the deadlines.</param>
    public CriClient(string endpoint, TimeProvider time)
    {
        var path = endpoint.StartsWith("unix://", StringComparison.Ordinal) ? endpoint["unix://".Length..] : endpoint;
        _time = time;
        Starts = new StartResults(time);
        _sandboxes = new FairPlaces(2 * Environment.ProcessorCount, TimeSpan.FromSeconds(10), time);
        var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            EnableMultipleHttp2Connections = true,
            ConnectCallback = async (_, cancellationToken) =>
            {
                var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
                try
                {
                    await socket.ConnectAsync(new UnixDomainSocketEndPoint(path), cancellationToken);
                    return new NetworkStream(socket, ownsSocket: true);
                }
                catch
                {
                    socket.Dispose();
                    throw;
                }
            },
        };
        _channel = GrpcChannel.ForAddress("http://localhost", new GrpcChannelOptions
        {
            HttpHandler = handler,
            DisposeHttpClient = true,
            MaxReceiveMessageSize = 16 * 1024 * 1024,
        });
        _runtime = new RuntimeService.RuntimeServiceClient(_channel);
        _images = new ImageService.ImageServiceClient(_channel);
    }

    public StartResults Starts { get; }

    public PullProgress CreatePullProgress() => new(_channel);

    public void Dispose() => _channel.Dispose();

    public Task<VersionResponse> VersionAsync(CancellationToken cancellationToken) =>
        CallAsync(o => _runtime.VersionAsync(new VersionRequest { Version = "v1" }, o), s_query, cancellationToken);

    public Task<StatusResponse> StatusAsync(CancellationToken cancellationToken) =>
        CallAsync(o => _runtime.StatusAsync(new StatusRequest(), o), s_query, cancellationToken);

    public async Task<string> RunPodSandboxAsync(PodSandboxConfig config, string runtimeHandler, CancellationToken cancellationToken)
    {
        // The health check's test pod is no pod of the node. It goes first, so that a queue does not look like a slow runtime.
        var priority = Starts.FindPod(config.Metadata.Uid) is { } pod ? pod.Spec?.Priority ?? 0 : int.MaxValue;
        using var place = await _sandboxes.TakeAsync(config.Metadata.Namespace, priority, cancellationToken);
        var request = new RunPodSandboxRequest { Config = config, RuntimeHandler = runtimeHandler };
        return (await Starts.TrackSandboxAsync(config, CallAsync(o => _runtime.RunPodSandboxAsync(request, o), s_action * 2, cancellationToken))).PodSandboxId;
    }

    public Task StopPodSandboxAsync(string sandboxId, CancellationToken cancellationToken) =>
        IgnoreMissingAsync(CallAsync(
            o => _runtime.StopPodSandboxAsync(new StopPodSandboxRequest { PodSandboxId = sandboxId }, o), s_action, cancellationToken));

    public Task RemovePodSandboxAsync(string sandboxId, CancellationToken cancellationToken) =>
        IgnoreMissingAsync(CallAsync(
            o => _runtime.RemovePodSandboxAsync(new RemovePodSandboxRequest { PodSandboxId = sandboxId }, o), s_action, cancellationToken));

    public async Task<PodSandboxStatus?> PodSandboxStatusAsync(string sandboxId, CancellationToken cancellationToken) =>
        (await FindAsync(CallAsync(
            o => _runtime.PodSandboxStatusAsync(new PodSandboxStatusRequest { PodSandboxId = sandboxId }, o), s_query, cancellationToken)))?.Status;

    public async Task<IReadOnlyList<PodSandbox>> ListPodSandboxAsync(PodSandboxFilter? filter, CancellationToken cancellationToken) =>
        (await CallAsync(
            o => _runtime.ListPodSandboxAsync(new ListPodSandboxRequest { Filter = filter }, o), s_query, cancellationToken)).Items;

    public async Task<string> CreateContainerAsync(
        string sandboxId, ContainerConfig config, PodSandboxConfig sandboxConfig, CancellationToken cancellationToken) =>
        (await Starts.TrackAsync(CallAsync(
            o => _runtime.CreateContainerAsync(
                new CreateContainerRequest { PodSandboxId = sandboxId, Config = config, SandboxConfig = sandboxConfig }, o),
            s_action,
            cancellationToken))).ContainerId;

    public Task StartContainerAsync(string containerId, CancellationToken cancellationToken) =>
        Starts.TrackStartAsync(CallAsync(o => _runtime.StartContainerAsync(new StartContainerRequest { ContainerId = containerId }, o), s_action, cancellationToken));

    public Task StopContainerAsync(string containerId, TimeSpan timeout, CancellationToken cancellationToken) =>
        IgnoreMissingAsync(CallAsync(
            o => _runtime.StopContainerAsync(
                new StopContainerRequest { ContainerId = containerId, Timeout = (long)timeout.TotalSeconds }, o),
            timeout + s_action,
            cancellationToken));

    public Task RemoveContainerAsync(string containerId, CancellationToken cancellationToken) =>
        IgnoreMissingAsync(CallAsync(
            o => _runtime.RemoveContainerAsync(new RemoveContainerRequest { ContainerId = containerId }, o), s_action, cancellationToken));

    public async Task<IReadOnlyList<Container>> ListContainersAsync(ContainerFilter? filter, CancellationToken cancellationToken) =>
        (await CallAsync(
            o => _runtime.ListContainersAsync(new ListContainersRequest { Filter = filter }, o), s_query, cancellationToken)).Containers;

    /// <summary>Corrects each container status before it is returned.</summary>
    internal Action<ContainerStatus>? AmendStatus { get; set; }

    public async Task<ContainerStatus?> ContainerStatusAsync(string containerId, CancellationToken cancellationToken)
    {
        var status = (await FindAsync(CallAsync(
            o => _runtime.ContainerStatusAsync(new ContainerStatusRequest { ContainerId = containerId }, o), s_query, cancellationToken)))?.Status;
        if (status is not null)
        {
            AmendStatus?.Invoke(status);
        }

        return status;
    }

    public async Task<IReadOnlyDictionary<string, string>> MountSourcesAsync(string containerId, CancellationToken cancellationToken)
    {
        // CRI itself does not tell; containerd adds the OCI spec for those who want to know more.
        var answer = await CallAsync(
            o => _runtime.ContainerStatusAsync(new ContainerStatusRequest { ContainerId = containerId, Verbose = true }, o), s_query, cancellationToken);
        var mounts = answer.Info.TryGetValue("info", out var info) ? JsonNode.Parse(info)?["runtimeSpec"]?["mounts"]?.AsArray() : null;
        var sources = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var mount in mounts ?? [])
        {
            if (mount?["destination"]?.GetValue<string>() is { } destination && mount["source"]?.GetValue<string>() is { } source)
            {
                sources[destination] = source;
            }
        }

        return sources;
    }

    public Task UpdateContainerResourcesAsync(string containerId, LinuxContainerResources resources, CancellationToken cancellationToken) =>
        CallAsync(
            o => _runtime.UpdateContainerResourcesAsync(
                new UpdateContainerResourcesRequest { ContainerId = containerId, Linux = resources }, o),
            s_action,
            cancellationToken);

    public Task ReopenContainerLogAsync(string containerId, CancellationToken cancellationToken) =>
        CallAsync(
            o => _runtime.ReopenContainerLogAsync(new ReopenContainerLogRequest { ContainerId = containerId }, o), s_query, cancellationToken);

    public Task<ExecSyncResponse> ExecSyncAsync(
        string containerId, IEnumerable<string> command, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var request = new ExecSyncRequest { ContainerId = containerId, Timeout = (long)Math.Ceiling(timeout.TotalSeconds) };
        request.Cmd.AddRange(command);
        return CallAsync(o => _runtime.ExecSyncAsync(request, o), timeout > TimeSpan.Zero ? timeout + s_query : null, cancellationToken);
    }

    public async Task<string> ExecAsync(ExecRequest request, CancellationToken cancellationToken) =>
        (await CallAsync(o => _runtime.ExecAsync(request, o), s_query, cancellationToken)).Url;

    public async Task<string> AttachAsync(AttachRequest request, CancellationToken cancellationToken) =>
        (await CallAsync(o => _runtime.AttachAsync(request, o), s_query, cancellationToken)).Url;

    public async Task<string> PortForwardAsync(PortForwardRequest request, CancellationToken cancellationToken) =>
        (await CallAsync(o => _runtime.PortForwardAsync(request, o), s_query, cancellationToken)).Url;

    public async Task<IReadOnlyList<ContainerStats>> ListContainerStatsAsync(CancellationToken cancellationToken) =>
        (await CallAsync(o => _runtime.ListContainerStatsAsync(new ListContainerStatsRequest(), o), s_query, cancellationToken)).Stats;

    public async Task<IReadOnlyList<PodSandboxStats>> ListPodSandboxStatsAsync(CancellationToken cancellationToken)
    {
        try
        {
            return (await CallAsync(o => _runtime.ListPodSandboxStatsAsync(new ListPodSandboxStatsRequest(), o), s_query, cancellationToken)).Stats;
        }
        catch (CriException e) when (e.IsUnimplemented)
        {
            return [];
        }
    }

    public async IAsyncEnumerable<ContainerEventResponse> GetContainerEventsAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using var call = _runtime.GetContainerEvents(new GetEventsRequest(), cancellationToken: cancellationToken);
        while (true)
        {
            ContainerEventResponse next;
            try
            {
                if (!await call.ResponseStream.MoveNext(cancellationToken))
                {
                    yield break;
                }

                next = call.ResponseStream.Current;
            }
            catch (RpcException e)
            {
                throw Translate(e, cancellationToken);
            }

            yield return next;
        }
    }

    public async Task<IReadOnlyList<Image>> ListImagesAsync(CancellationToken cancellationToken) =>
        (await CallAsync(o => _images.ListImagesAsync(new ListImagesRequest(), o), s_query, cancellationToken)).Images;

    public async Task<Image?> ImageStatusAsync(string image, CancellationToken cancellationToken) =>
        (await CallAsync(
            o => _images.ImageStatusAsync(new ImageStatusRequest { Image = new ImageSpec { Image = image } }, o),
            s_query,
            cancellationToken)).Image;

    public async Task<string> PullImageAsync(
        string image, AuthConfig? auth, PodSandboxConfig? sandboxConfig, CancellationToken cancellationToken) =>
        (await CallAsync(
            o => _images.PullImageAsync(
                new PullImageRequest { Image = new ImageSpec { Image = image }, Auth = auth, SandboxConfig = sandboxConfig }, o),
            null,
            cancellationToken)).ImageRef;

    public Task RemoveImageAsync(string image, CancellationToken cancellationToken) =>
        IgnoreMissingAsync(CallAsync(
            o => _images.RemoveImageAsync(new RemoveImageRequest { Image = new ImageSpec { Image = image } }, o), s_action, cancellationToken));

    public async Task<IReadOnlyList<FilesystemUsage>> ImageFsInfoAsync(CancellationToken cancellationToken) =>
        (await CallAsync(o => _images.ImageFsInfoAsync(new ImageFsInfoRequest(), o), s_query, cancellationToken)).ImageFilesystems;

    private static async Task IgnoreMissingAsync(Task call)
    {
        try
        {
            await call;
        }
        catch (CriException e) when (e.IsNotFound)
        {
        }
    }

    private static async Task<T?> FindAsync<T>(Task<T> call)
        where T : class
    {
        try
        {
            return await call;
        }
        catch (CriException e) when (e.IsNotFound)
        {
            return null;
        }
    }

    /// <summary>The caller's own stop stays a cancellation; everything else becomes the runtime's answer.</summary>
    private static Exception Translate(RpcException e, CancellationToken cancellationToken) =>
        e.StatusCode == StatusCode.Cancelled && cancellationToken.IsCancellationRequested
            ? new OperationCanceledException(e.Status.Detail, e, cancellationToken)
            : new CriException(e.StatusCode, e.Status.Detail is { Length: > 0 } detail ? detail : e.StatusCode.ToString(), e);

    private async Task<T> CallAsync<T>(
        Func<CallOptions, AsyncUnaryCall<T>> call, TimeSpan? timeout, CancellationToken cancellationToken, [CallerMemberName] string caller = "")
    {
        var operation = new KeyValuePair<string, object?>("operation_type", OperationOf(caller));
        var began = _time.GetTimestamp();
        s_total.Add(1, operation);
        var options = new CallOptions(
            deadline: timeout is { } limit ? (_time.GetUtcNow() + limit).UtcDateTime : null, cancellationToken: cancellationToken);
        try
        {
            using var answer = call(options);
            return await answer.ResponseAsync;
        }
        catch (RpcException e)
        {
            s_errors.Add(1, operation);
            throw Translate(e, cancellationToken);
        }
        finally
        {
            s_seconds.Record(_time.GetElapsedTime(began).TotalSeconds, operation);
        }
    }

    /// <summary>As upstream names it: <c>run_podsandbox</c> for RunPodSandboxAsync.</summary>
    private static string OperationOf(string method) => s_operations.GetOrAdd(method, static method =>
        string.Concat(
            method[..^"Async".Length].Replace("PodSandbox", "Podsandbox", StringComparison.Ordinal).Select((c, i) => char.IsUpper(c) ? (i == 0 ? "" : "_") + char.ToLowerInvariant(c) : c.ToString())));
}
