using System.Collections.Concurrent;
using System.Text;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client.Events;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Cri;
using Trireme.Primitives;

namespace Trireme.Kubelet.Backups;

/// <summary>Runs pods' backup hooks, and freezes the pods in between.</summary>
/// <remarks>
/// The node owes each pod its post hook from the moment it starts the pre hook. It runs that when the backup says so,
/// when the backup's request breaks, or after its own restart.
/// </remarks>
internal sealed class Quiescer(
    Func<string, Pod?> findPod,
    Func<Pod, string> cgroupOf,
    ICri cri,
    PodFreezer freezer,
    CheckpointStore store,
    IEventRecorder events,
    TimeProvider time
) : IAsyncDisposable
{
    private const string Folder = "backup-hooks";

    private static readonly TimeSpan s_retryDelay = TimeSpan.FromSeconds(2);

    private readonly ConcurrentDictionary<string, Pod> _owed = new(
        store.List(Folder).Select(name => Recall(store, name)).OfType<Pod>().ToDictionary(pod => pod.Uid())
    );

    /// <summary>Runs the pre hooks. Returns what went wrong.</summary>
    public Task<List<string>> BeginAsync(IEnumerable<string> podUids, CancellationToken cancellationToken) =>
        ForEachAsync(podUids.Select(findPod).OfType<Pod>().Where(BackupHook.IsDeclaredBy), async pod =>
        {
            // An invalid post hook could not undo the pre hook.
            _ = BackupHook.Of(pod, BackupHook.Post);
            store.Save(NoteOf(pod), ModelJson.ToUtf8(Outline(pod)));
            _owed[pod.Uid()] = pod;
            await RunAsync(pod, BackupHook.Pre, cancellationToken);
        });

    /// <exception cref="IOException">A pod cannot be frozen.</exception>
    public async Task FreezeAsync(IEnumerable<string> podUids, TimeSpan limit, CancellationToken cancellationToken)
    {
        var cgroups = new List<string>();
        foreach (var pod in podUids.Select(findPod).OfType<Pod>())
        {
            if ((await PodRuntimeStatus.ReadAsync(cri, pod.Uid(), cancellationToken)).Sandboxes.Count > 0)
            {
                cgroups.Add(cgroupOf(pod));
            }
        }

        await freezer.FreezeAsync([.. cgroups], limit, cancellationToken);
    }

    /// <inheritdoc cref="PodFreezer.Thaw"/>
    public bool Thaw() => freezer.Thaw();

    /// <summary>Thaws the pods, and runs the post hooks that are owed. Returns what went wrong.</summary>
    public Task<List<string>> EndAsync()
    {
        freezer.Thaw();
        return ForEachAsync([.. _owed.Values], async pod =>
        {
            if (_owed.TryRemove(pod.Uid(), out _))
            {
                try
                {
                    await RunAsync(pod, BackupHook.Post, CancellationToken.None);
                }
                finally
                {
                    store.Delete(NoteOf(pod));
                }
            }
        });
    }

    /// <summary>Runs the post hooks that an earlier kubelet owed, once the runtime answers.</summary>
    public async Task RecoverAsync(CancellationToken cancellationToken)
    {
        while (_owed.Keys.FirstOrDefault() is { } uid)
        {
            try
            {
                await PodRuntimeStatus.ReadAsync(cri, uid, cancellationToken);
                await EndAsync();
            }
            catch (CriException)
            {
                await Task.Delay(s_retryDelay, time, cancellationToken);
            }
        }
    }

    public ValueTask DisposeAsync()
    {
        freezer.Thaw();
        return ValueTask.CompletedTask;
    }

    private static string NoteOf(Pod pod) => $"{Folder}/{pod.Uid()}";

    // Without the environment, which may hold secrets.
    private static Pod Outline(Pod pod) =>
        new()
        {
            Metadata = new()
            {
                Namespace = pod.Metadata.Namespace,
                Name = pod.Metadata.Name,
                Uid = pod.Metadata.Uid,
                Annotations = pod.Metadata.Annotations?.Where(pair => IsHookKey(pair.Key)).ToDictionary(),
            },
            Spec = new() { Containers = [new() { Name = pod.Spec?.Containers?.FirstOrDefault()?.Name }] },
        };

    private static bool IsHookKey(string key) => key.StartsWith(BackupHook.Post + ".hook.", StringComparison.Ordinal);

    private static Pod? Recall(CheckpointStore store, string name)
    {
        try
        {
            return store.Load($"{Folder}/{Path.GetFileName(name)}") is { } json ? ModelJson.Read<Pod>(json) : null;
        }
        catch (System.Text.Json.JsonException)
        {
            return null;
        }
    }

    private async Task<List<string>> ForEachAsync(IEnumerable<Pod> pods, Func<Pod, Task> action)
    {
        var problems = new ConcurrentQueue<string>();
        await Task.WhenAll(
            pods.Select(async pod =>
            {
                try
                {
                    await action(pod);
                }
                catch (Exception error) when (error is CriException || ExpectedFailure.Is(error))
                {
                    events.Event(pod, "Warning", "BackupHookFailed", error.Message);
                    problems.Enqueue($"a backup hook of pod {pod.Name()} failed: {error.Message}");
                }
            })
        );
        return [.. problems];
    }

    private async Task RunAsync(Pod pod, string phase, CancellationToken cancellationToken)
    {
        if (BackupHook.Of(pod, phase) is not { } hook)
        {
            return;
        }

        try
        {
            var runtime = await PodRuntimeStatus.ReadAsync(cri, pod.Uid(), cancellationToken);
            if (runtime.Active(hook.Container) is not { IsRunning: true } container)
            {
                throw new IOException($"the container {hook.Container} is not running");
            }

            var result = await cri.ExecSyncAsync(container.Id, hook.Command, hook.Timeout, cancellationToken);
            if (result.ExitCode != 0)
            {
                var output = Encoding.UTF8.GetString(result.Stderr.Span[..Math.Min(result.Stderr.Length, 200)]);
                throw new IOException(
                    $"the {phase} hook exited with {result.ExitCode}: {output.ReplaceLineEndings(" ").Trim()}"
                );
            }
        }
        catch (Exception error) when (hook.MayFail && error is CriException or IOException)
        {
            events.Event(pod, "Warning", "BackupHookFailed", error.Message);
        }
    }
}
