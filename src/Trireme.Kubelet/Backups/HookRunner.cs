using System.Text;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client.Events;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Cri.V1;
using Trireme.Primitives;

namespace Trireme.Kubelet.Backups;

/// <summary>Runs one pod's backup hooks, and keeps a note for as long as the node owes it the post hook.</summary>
internal sealed class HookRunner(ICri cri, CheckpointStore store, IEventRecorder events)
{
    private const string Folder = "backup-hooks";

    /// <summary>The pods that an earlier kubelet owed their post hooks.</summary>
    public List<Pod> ReadOwed() => [.. store.List(Folder).Select(name => Recall(store, name)).OfType<Pod>()];

    /// <param name="pod">Declares a hook.</param>
    /// <param name="owe">Called before the hook starts. From then on the pod is owed its post hook.</param>
    /// <param name="cancellationToken">Stops the hook.</param>
    /// <returns>What went wrong, or null.</returns>
    public Task<string?> RunPreAsync(Pod pod, Action owe, CancellationToken cancellationToken) => TryAsync(pod, () =>
        {
            // An invalid post hook could not undo the pre hook.
            _ = BackupHook.Of(pod, BackupHook.Post);
            store.Save(NoteOf(pod), ModelJson.ToUtf8(Outline(pod)));
            owe();
            return RunAsync(pod, BackupHook.Pre, cancellationToken);
        });

    /// <returns>What went wrong, or null.</returns>
    public Task<string?> RunPostAsync(Pod pod) => TryAsync(pod, async () =>
        {
            try
            {
                await RunAsync(pod, BackupHook.Post, CancellationToken.None);
            }
            finally
            {
                store.Delete(NoteOf(pod));
            }
        });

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

    private async Task<string?> TryAsync(Pod pod, Func<Task> action)
    {
        try
        {
            await action();
            return null;
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            events.Event(pod, "Warning", "BackupHookFailed", error.Message);
            return $"a backup hook of pod {pod.Name()} failed: {error.Message}";
        }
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

            var result = await ExecAsync(container.Id, hook, phase, cancellationToken);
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

    private async Task<ExecSyncResponse> ExecAsync(
        string container,
        BackupHook hook,
        string phase,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return await cri.ExecSyncAsync(container, hook.Command, hook.Timeout, cancellationToken);
        }
        catch (CriException error) when (error.IsDeadlineExceeded && hook.IsTimeoutCut)
        {
            throw new IOException(
                $"the {phase} hook did not end in time: its timeout was cut to the limit of {BackupHook.MaxTimeout.TotalMinutes} minutes",
                error
            );
        }
    }
}
