using System.Net;
using System.Text.Json;
using System.Threading.Channels;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Component.Lifetime;
using Trireme.Kubelet.Checkpoints;
using Trireme.Primitives;

namespace Trireme.Kubelet.Status;

/// <summary>Keeps the newest status of every pod and brings it to the API, also long after it was set; deletes pods that have ended.</summary>
/// <remarks>
/// What eventually holds: the API shows the last status that was set, and a pod that was deleted and has stopped is gone. In between nothing is
/// promised: statuses that were replaced before they were sent are skipped. A status is written with the resourceVersion it was merged into, so that
/// conditions of others (readiness gates) are never overwritten. While no server can be reached everything waits here and workloads go on.
/// </remarks>
internal sealed class StatusManager(IApiClient client, PodCheckpoints checkpoints, TimeProvider time, ILogger<StatusManager> logger)
{
    private const int Writers = 4;
    private static readonly TimeSpan s_retryPeriod = TimeSpan.FromSeconds(10);

    // Guards the entries.
    private readonly Lock _lock = new();
    private readonly Dictionary<string, Entry> _entries = new(StringComparer.Ordinal);
    private readonly Channel<string> _dirty = Channel.CreateUnbounded<string>();

    /// <summary>Finds the API object that shows a static pod; set once by the owner of the pods.</summary>
    public Func<string, Pod?>? MirrorOf { get; set; }

    /// <summary>The newest status of a pod, sent or not; null when none was set by this process.</summary>
    public PodStatus? Get(string uid)
    {
        lock (_lock)
        {
            return _entries.GetValueOrDefault(uid)?.Status;
        }
    }

    /// <summary>Sets a pod's status; equal ones are not sent again.</summary>
    public void Set(Pod pod, PodStatus status)
    {
        // That a pod has ended must survive this process: it would be run again otherwise.
        // It is saved outside the lock, so that a hung disk does not hold up the statuses of other pods.
        if (status.Phase is PodPhase.Failed or PodPhase.Succeeded && Get(pod.Uid())?.Phase != status.Phase && !pod.IsStatic())
        {
            var ended = pod.Clone();
            ended.Status = status;
            checkpoints.Save(ended);
        }

        lock (_lock)
        {
            var entry = EntryLocked(pod);
            if (entry.Status is not null && ModelJson.JsonEquals(entry.Status, status))
            {
                return;
            }

            entry.Status = status;
            entry.Version++;
        }

        _dirty.Writer.TryWrite(pod.Uid());
    }

    /// <summary>Until the next call, reports the running containers that match, by pod and container ID, as dead.</summary>
    public void MarkDead(Func<Pod, string, bool> isDead)
    {
        lock (_lock)
        {
            foreach (var (uid, entry) in _entries)
            {
                var ids = DeadContainers.RunningIn(entry.Status).Select(c => c.ContainerID!).Where(id => isDead(entry.Pod, id)).ToList();
                if (!ids.SequenceEqual(entry.Dead?.Ids ?? []))
                {
                    entry.Dead = ids.Count == 0 ? null : new DeadContainers(ids, entry.Dead?.Since ?? time.GetUtcNow());
                    entry.Version++;
                    _dirty.Writer.TryWrite(uid);
                }
            }
        }
    }

    /// <summary>Says that nothing of a deleted pod runs any more: once its last status is sent, its API object is removed.</summary>
    public void SetTerminated(Pod pod)
    {
        lock (_lock)
        {
            EntryLocked(pod).Terminated = true;
        }

        _dirty.Writer.TryWrite(pod.Uid());
    }

    /// <summary>The pod came from the API in a newer version: the next write builds on it, and a status that it lost is sent again.</summary>
    public void Observe(Pod pod)
    {
        lock (_lock)
        {
            // Also before its first status: that may be worked out of a checkpoint, which knows nothing of what others have written since.
            var entry = EntryLocked(pod);
            entry.Pod = pod;
            ObserveLocked(pod.Uid(), entry, pod);
        }
    }

    /// <summary>As <see cref="Observe"/>, of the API object that shows a static pod.</summary>
    public void ObserveMirror(string staticUid, Pod mirror)
    {
        lock (_lock)
        {
            if (_entries.TryGetValue(staticUid, out var entry))
            {
                ObserveLocked(staticUid, entry, mirror);
            }
        }
    }

    public void Forget(string uid)
    {
        lock (_lock)
        {
            _entries.Remove(uid);
        }
    }

    /// <summary>Sends statuses until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var loops = Enumerable.Repeat<Func<CancellationToken, Task>>(WriteLoopAsync, Writers).Append(RetryLoopAsync);
        try
        {
            await Loops.RunTogetherAsync(cancellationToken, [.. loops]);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // Stopping: what was not sent is computed again by the next process.
        }
    }

    private void ObserveLocked(string uid, Entry entry, Pod shown)
    {
        entry.Shown = shown;
        if (entry.Sent == entry.Version && HasLost(entry, shown))
        {
            entry.Version++;
        }

        if (entry.Sent != entry.Version || entry.Terminated)
        {
            _dirty.Writer.TryWrite(uid);
        }
    }

    /// <summary>
    /// Whether somebody has overwritten what was sent: controllers do, that gave up a node which then came back. What the API itself made of it is
    /// no loss, and neither is an object from before the last write.
    /// </summary>
    private static bool HasLost(Entry entry, Pod shown)
    {
        if (entry.Reported is not { } status || entry.Deleted || IsBefore(shown, entry.Written))
        {
            return false;
        }

        return !ModelJson.JsonEquals(Merge(shown, status).Status, shown.Status)
            && !(entry.Written is { } written && ModelJson.JsonEquals(written.Status, shown.Status));
    }

    private static bool IsBefore(Pod shown, Pod? written) =>
        written is not null && shown.Uid() == written.Uid()
        && long.TryParse(shown.Metadata.ResourceVersion, out var a) && long.TryParse(written.Metadata.ResourceVersion, out var b) && a < b;

    private Entry EntryLocked(Pod pod)
    {
        if (!_entries.TryGetValue(pod.Uid(), out var entry))
        {
            _entries[pod.Uid()] = entry = new Entry { Pod = pod };
        }
        else if (pod.Metadata.DeletionTimestamp is not null)
        {
            entry.Pod = pod;
        }

        return entry;
    }

    private async Task WriteLoopAsync(CancellationToken cancellationToken)
    {
        await foreach (var uid in _dirty.Reader.ReadAllAsync(cancellationToken))
        {
            Entry? entry;
            lock (_lock)
            {
                if (!_entries.TryGetValue(uid, out entry))
                {
                    continue;
                }

                if (entry.Busy)
                {
                    entry.Again = true;
                    continue;
                }

                entry.Busy = true;
            }

            var again = false;
            try
            {
                using var round = LoopWatch.Begin();
                again = await SendAsync(entry, cancellationToken);
            }
            catch (Exception e) when (e is ApiException or ApiUnavailableException or JsonException)
            {
                // RetryLoopAsync comes back to it.
                logger.LogDebug("Failed to update the status of pod {Pod}: {Error}", entry.Pod.Describe(), e.Message);
            }
            finally
            {
                lock (_lock)
                {
                    again |= entry.Again;
                    (entry.Busy, entry.Again) = (false, false);
                }
            }

            if (again)
            {
                _dirty.Writer.TryWrite(uid);
            }
        }
    }

    private async Task RetryLoopAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await Polling.NextAsync(s_retryPeriod, time, cancellationToken);
            lock (_lock)
            {
                foreach (var (uid, entry) in _entries)
                {
                    if (entry.Sent != entry.Version || (entry.Terminated && !entry.Deleted))
                    {
                        _dirty.Writer.TryWrite(uid);
                    }
                }
            }
        }
    }

    /// <summary>Sends what is new of one pod. True when there is more to send by now.</summary>
    private async Task<bool> SendAsync(Entry entry, CancellationToken cancellationToken)
    {
        PodStatus? status;
        Pod pod;
        long version;
        lock (_lock)
        {
            (status, pod, version) = (entry.Reported, entry.Pod, entry.Version);
        }

        var shown = pod.IsStatic() ? MirrorOf?.Invoke(pod.Uid()) : pod;
        if (shown is null)
        {
            return false;
        }

        if (status is not null && entry.Sent != version)
        {
            if (!await WriteAsync(entry, shown, status, cancellationToken))
            {
                lock (_lock)
                {
                    // A static pod outlives the object that shows it: the next one gets its status.
                    (entry.Sent, entry.Deleted) = pod.IsStatic() ? (version, false) : (entry.Version, true);
                }

                return false;
            }

            lock (_lock)
            {
                entry.Sent = version;
                if (entry.Version == version && entry.Shown is { } newest && HasLost(entry, newest))
                {
                    // It was overwritten so soon that we heard of that before we had our own answer.
                    entry.Version++;
                }

                if (entry.Version != version)
                {
                    return true;
                }
            }
        }

        if (entry.Terminated && !entry.Deleted && pod.Metadata.DeletionTimestamp is not null && !pod.IsStatic())
        {
            try
            {
                var exactlyThis = new DeleteRequest(GracePeriodSeconds: 0, PreconditionUid: pod.Uid());
                await client.DeleteAsync<Pod>(pod.Namespace(), pod.Name(), exactlyThis, cancellationToken);
                logger.LogInformation("Deleted terminated pod {Pod} from the API", pod.Describe());
            }
            catch (ApiException e) when (e.IsConflict)
            {
                // Another pod has the name by now: ours is gone already.
            }

            lock (_lock)
            {
                entry.Deleted = true;
            }
        }

        return false;
    }

    /// <summary>Writes a status over the newest object. False when the pod is gone from the API, or another one has its name.</summary>
    private async Task<bool> WriteAsync(Entry entry, Pod shown, PodStatus status, CancellationToken cancellationToken)
    {
        var target = shown;
        for (var attempt = 0; ; attempt++)
        {
            var merged = Merge(target, status);
            if (ModelJson.JsonEquals(merged.Status, target.Status))
            {
                lock (_lock)
                {
                    entry.Written = target;
                }

                return true;
            }

            try
            {
                var written = await client.UpdateStatusAsync(merged, cancellationToken);
                lock (_lock)
                {
                    entry.Written = written;
                }

                return true;
            }
            catch (ApiException e) when (e.IsNotFound)
            {
                return false;
            }
            catch (ApiException e) when (e.Code is HttpStatusCode.UnprocessableEntity or HttpStatusCode.BadRequest)
            {
                // It would be refused again: a pod's end must not wait for it.
                logger.LogWarning("The status update of pod {Pod} was rejected: {Error}", shown.Describe(), e.Message);
                return true;
            }
            catch (ApiException e) when (e.IsConflict && attempt < 5)
            {
                // Somebody else wrote the pod: build on what is there now.
                var fresh = await client.FindAsync<Pod>(shown.Namespace(), shown.Name(), cancellationToken);
                if (fresh is null || fresh.Uid() != shown.Uid())
                {
                    return false;
                }

                target = fresh;
            }
        }
    }

    /// <summary>Our status with the conditions of others as they are in the object.</summary>
    private static Pod Merge(Pod target, PodStatus status)
    {
        var merged = target.Clone();
        merged.Status = status.Clone();
        var ours = (merged.Status.Conditions ?? []).Where(PodConditions.IsOurs).ToList();
        merged.Status.Conditions = [.. ours, .. (target.Status?.Conditions ?? []).Where(c => !PodConditions.IsOwned(c.Type) && !ours.Exists(own => own.Type == c.Type))];
        merged.Status.ResourceClaimStatuses = target.Status?.ResourceClaimStatuses;
        merged.Status.ExtendedResourceClaimStatus = target.Status?.ExtendedResourceClaimStatus;
        return merged;
    }

    private sealed class Entry
    {
        public required Pod Pod { get; set; }

        public PodStatus? Status { get; set; }

        public DeadContainers? Dead { get; set; }

        public PodStatus? Reported => Status is null ? null : Dead?.ApplyTo(Status) ?? Status;

        public long Version { get; set; }

        /// <summary>Version that the API has.</summary>
        public long Sent { get; set; }

        /// <summary>The object as it was last heard of.</summary>
        public Pod? Shown { get; set; }

        /// <summary>The object as the API had it after the last write.</summary>
        public Pod? Written { get; set; }

        public bool Terminated { get; set; }

        public bool Deleted { get; set; }

        public bool Busy { get; set; }

        /// <summary>Something was asked for while the entry was busy.</summary>
        public bool Again { get; set; }
    }
}
