using Microsoft.Extensions.Logging;
using Trireme.Component.Files;
using Trireme.Kubelet.Os;
using Trireme.Kubelet.Plugins.V1;
using Trireme.Primitives;

namespace Trireme.Kubelet.Plugins;

/// <summary>A plugin that asks to be registered.</summary>
/// <param name="Name">Not yet validated.</param>
/// <param name="Versions">The API versions that it supports.</param>
/// <param name="Endpoint">The socket path as the plugin gave it; empty for its registration socket.</param>
/// <param name="Socket">That endpoint on this machine.</param>
/// <param name="Created">Orders the instances of a plugin during a rolling update.</param>
internal sealed record PluginOffer(
    string Name,
    IReadOnlyList<string> Versions,
    string Endpoint,
    PluginSocket Socket,
    DateTime Created
);

/// <summary>Keeps a plugin registered until cancelled, which happens when its socket disappears.</summary>
internal delegate Task PluginSession(CancellationToken cancellationToken);

/// <summary>Validates a plugin of one type. An <see cref="IOException"/> rejects it with that message.</summary>
internal delegate Task<PluginSession> PluginHandler(PluginOffer offer, CancellationToken cancellationToken);

/// <summary>Registers the CSI, DRA and device plugins that listen in <c>plugins_registry</c>.</summary>
/// <remarks>Each socket has its own task, so one that hangs delays no other. Nothing here needs the API.</remarks>
internal sealed class PluginWatcher(KubeletPaths paths, TimeProvider time, ILogger<PluginWatcher> logger)
{
    private static readonly TimeSpan s_period = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(10);
    private static readonly EnumerationOptions s_search = new() { RecurseSubdirectories = true, MaxRecursionDepth = 2 };

    /// <summary>The handler of each plugin type. Fill it before <see cref="RunAsync"/>.</summary>
    public Dictionary<string, PluginHandler> Handlers { get; } = new(StringComparer.Ordinal);

    /// <summary>Whether all sockets found at startup have been tried. Until then a plugin may be late.</summary>
    public bool IsSettled { get; private set; }

    public Action? Settled { get; set; }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        Dictionary<SocketFile, CancellationTokenSource> known = [];
        List<Task> running = [];
        Task? settling = null;
        while (!cancellationToken.IsCancellationRequested)
        {
            running.RemoveAll(task => task.IsCompleted);
            if (FindSockets() is { } sockets)
            {
                foreach (var gone in known.Keys.Except(sockets).ToList())
                {
                    using var stop = known[gone];
                    known.Remove(gone);
                    await stop.CancelAsync();
                }

                List<Task> firstTries = [];
                foreach (var added in sockets.Except(known.Keys).ToList())
                {
                    var tried = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                    known[added] = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
                    running.Add(ServeAsync(added, tried, known[added].Token));
                    firstTries.Add(tried.Task);
                }

                settling ??= SettleAsync(firstTries);
            }

            await Polling
                .NextAsync(s_period, time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await Task.WhenAll(running);
        known.Values.ToList().ForEach(stop => stop.Dispose());
    }

    private async Task SettleAsync(List<Task> firstTries)
    {
        await Task.WhenAll(firstTries);
        IsSettled = true;
        Settled?.Invoke();
    }

    private List<SocketFile>? FindSockets()
    {
        try
        {
            return
            [
                .. Directory
                    .EnumerateFiles(paths.PluginRegistry, "*", s_search)
                    .Where(path => Linux.KindOf(path) == FileKind.Socket)
                    .Select(path => new SocketFile(path, File.GetLastWriteTimeUtc(path))),
            ];
        }
        catch (IOException e)
        {
            logger.LogDebug("Plugin discovery failed: {Error}", e.Message);
            return null;
        }
    }

    private async Task ServeAsync(SocketFile file, TaskCompletionSource tried, CancellationToken cancellationToken)
    {
        await Task.Yield();
        var pauses = new Backoff(s_period, TimeSpan.FromSeconds(30));
        do
        {
            try
            {
                var session = (await RegisterAsync(file, cancellationToken))(cancellationToken);
                tried.TrySetResult();
                await session;
            }
            catch (Exception e) when (e is IOException or OperationCanceledException)
            {
                if (tried.TrySetResult() && !cancellationToken.IsCancellationRequested)
                {
                    logger.LogWarning("Failed to register plugin {Socket}: {Error}", file.Path, e.Message);
                }
            }

            await Task.Delay(pauses.Next(), time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        } while (!cancellationToken.IsCancellationRequested);
    }

    private async Task<PluginSession> RegisterAsync(SocketFile file, CancellationToken cancellationToken)
    {
        var socket = new PluginSocket(file.Path, time);
        var info = await socket.CallAsync(
            (channel, call) => new Registration.RegistrationClient(channel).GetInfoAsync(new(), call),
            s_timeout,
            cancellationToken
        );
        PluginSession session;
        try
        {
            var handler = Handlers.GetValueOrDefault(info.Type)
                ?? throw new IOException($"no handler registered for plugin type: {info.Type}");
            session = await handler(OfferOf(info, file), cancellationToken);
        }
        catch (IOException e)
        {
            var error = DriverException.Shorten(e.Message);
            await NotifyAsync(new() { Error = error });
            throw new IOException(error, e);
        }

        await NotifyAsync(new() { PluginRegistered = true });
        logger.LogInformation("{Type} {Name} is registered", info.Type, info.Name);
        return session;

        Task NotifyAsync(RegistrationStatus status) =>
            socket.CallAsync(
                (channel, call) =>
                    new Registration.RegistrationClient(channel).NotifyRegistrationStatusAsync(status, call),
                s_timeout,
                cancellationToken
            );
    }

    private PluginOffer OfferOf(PluginInfo info, SocketFile file)
    {
        const string scheme = "unix://";
        var endpoint = info.Endpoint.StartsWith(scheme, StringComparison.Ordinal)
            ? info.Endpoint[scheme.Length..]
            : info.Endpoint;
        if (endpoint is [not '/', ..] || endpoint.Contains('\0', StringComparison.Ordinal))
        {
            throw new IOException($"the endpoint of plugin {info.Name} is not an absolute path");
        }

        var socket = new PluginSocket(endpoint.Length == 0 ? file.Path : paths.Meant(endpoint), time);
        return new(info.Name, info.SupportedVersions, endpoint, socket, file.Created);
    }

    /// <summary>A socket that is recreated under the same path belongs to a new plugin instance.</summary>
    private sealed record SocketFile(string Path, DateTime Created);
}
