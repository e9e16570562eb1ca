using System.Text.Json;
using System.Text.Json.Serialization;
using Trireme.Api.Models.Core.V1;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Containers;
using Trireme.Primitives;

namespace Trireme.Kubelet.Workers;

/// <summary>Remembers why the kubelet interrupted a pod that runs to completion. The record goes with its directory.</summary>
/// <remarks>After a restart of the kubelet or the machine, its clean exit on SIGTERM would count as success.</remarks>
internal sealed partial class PodFailures(KubeletPaths paths, TimeProvider time)
{
    private const string FileName = "failure.json";

    // A hung disk must not keep a pod from being evicted.
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(1);

    /// <summary>Call this before the pod's containers are told to stop.</summary>
    public async Task RecordAsync(Pod pod, WaitingReason failure)
    {
        if (RunsToCompletion(pod))
        {
            var content = JsonSerializer.SerializeToUtf8Bytes(failure, Json.Default.WaitingReason);
            Task saving = BlockingCall.RunAsync(() => StoreOf(pod).TrySave(FileName, content));
            await saving.WaitAsync(s_timeout, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    public WaitingReason? Find(Pod pod)
    {
        try
        {
            return RunsToCompletion(pod) && StoreOf(pod).Load(FileName) is { } content
                ? JsonSerializer.Deserialize(content, Json.Default.WaitingReason)
                : null;
        }
        catch (Exception error) when (error is IOException or JsonException)
        {
            return null;
        }
    }

    // A static pod must start again with its machine.
    private static bool RunsToCompletion(Pod pod) =>
        pod.Spec is not null && pod.RestartPolicyOrDefault() != RestartPolicy.Always && !pod.IsStatic();

    private CheckpointStore StoreOf(Pod pod) => new(paths.Pod(pod.Uid()));

    [JsonSerializable(typeof(WaitingReason))]
    private sealed partial class Json : JsonSerializerContext;
}
