using System.Text.Json;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Component.Checkpoints;

namespace Trireme.Kubelet.Volumes.Certificates;

/// <summary>The credentials of <c>podCertificate</c> volume sources (KEP-4317), checkpointed like Secrets.</summary>
/// <remarks>
/// A pod's periodic sync starts the refresh, so there are no timers. The old credential is served until a new one is
/// issued, even past its expiry: failing the volume would also stop updates to its other files.
/// </remarks>
internal sealed class PodCertificates(
    IApiClient client,
    CheckpointStore secrets,
    IEventRecorder events,
    TimeProvider time,
    Action<string> wakePod
) : IDisposable
{
    private const string Folder = "pod-certificates";
    private static readonly TimeSpan s_firstWait = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_pauseAfterAnswer = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan s_overdueAfter = TimeSpan.FromMinutes(5);

    private readonly CertificateRequester _requester = new(client, time);
    private readonly Lock _lock = new();
    private readonly Dictionary<string, Entry> _entries = [];

    /// <summary>The credential of the source at an index of a projected volume.</summary>
    /// <exception cref="VolumeException">None has been issued yet.</exception>
    public async Task<PodCredential> GetAsync(Pod pod, Volume volume, int index, CancellationToken cancellationToken)
    {
        var source = volume.Projected!.Sources![index].PodCertificate!;
        var file = Path.Combine(Folder, pod.Uid(), $"{volume.Name}.{index}.json");
        var now = time.GetUtcNow();
        var started = Task.CompletedTask;
        Entry entry;
        lock (_lock)
        {
            entry = _entries[file] = _entries.GetValueOrDefault(file)
                ?? new(pod.Uid(), file) { Credential = Load(file) };
            var isDue = entry.Credential is null || now >= entry.Credential.RefreshAt;
            if (isDue && !entry.IsRequesting && now >= entry.RetryAt)
            {
                entry.IsRequesting = true;
                var released = entry.Released.Token;
                started = Task.Run(() => RequestAsync(entry, pod, source, released), CancellationToken.None);
            }
        }

        if (entry.Credential is null)
        {
            // A prompt signer should not cause a FailedMount event.
            await started
                .WaitAsync(s_firstWait, time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
        }

        var cause = entry.Error ?? $"waiting for signer {source.SignerName}";
        var credential = entry.Credential ?? throw new VolumeException($"credential bundle is not issued yet: {cause}");
        if (now - credential.RefreshAt > s_overdueAfter)
        {
            var reason = now >= credential.NotAfter ? "CertificateExpired" : "CertificateOverdueForRefresh";
            events.Event(pod, "Warning", reason, $"The certificate in volume {volume.Name} was not renewed: {cause}");
        }

        return credential;
    }

    /// <summary>Cancels a pod's requests and deletes its keys.</summary>
    public void Release(string podUid)
    {
        Remove(entry => entry.PodUid == podUid);
        secrets.Delete(Path.Combine(Folder, podUid));
    }

    public void Dispose() => Remove(_ => true);

    private void Remove(Func<Entry, bool> selects)
    {
        List<Entry> removed;
        lock (_lock)
        {
            removed = [.. _entries.Values.Where(selects)];
            removed.ForEach(entry => _entries.Remove(entry.File));
        }

        removed.ForEach(entry => entry.Dispose());
    }

    private async Task RequestAsync(
        Entry entry,
        Pod pod,
        PodCertificateProjection source,
        CancellationToken cancellationToken
    )
    {
        PodCredential? issued = null;
        Exception? failure = null;
        try
        {
            issued = await _requester.RequestAsync(pod, source, cancellationToken);
        }
        catch (Exception e)
        {
            // Nobody awaits this task. The pod's next sync reports the error and retries.
            failure = e;
        }

        lock (_lock)
        {
            (entry.IsRequesting, entry.Error) = (false, failure?.Message);

            // Also after a success: with a fast clock, every new certificate is already due.
            var isAnswered = issued is not null || failure is VolumeException;
            entry.RetryAt = isAnswered ? time.GetUtcNow() + s_pauseAfterAnswer : default;
            if (issued is null || _entries.GetValueOrDefault(entry.File) != entry)
            {
                return;
            }

            secrets.TrySave(
                entry.File,
                JsonSerializer.SerializeToUtf8Bytes(issued, PodCredentialJson.Default.PodCredential)
            );
            entry.Credential = issued;
        }

        wakePod(entry.PodUid);
    }

    private PodCredential? Load(string file)
    {
        try
        {
            return secrets.Load(file) is { } json
                ? JsonSerializer.Deserialize(json, PodCredentialJson.Default.PodCredential)
                : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private sealed class Entry(string podUid, string file) : IDisposable
    {
        public string PodUid => podUid;
        public string File => file;
        public CancellationTokenSource Released { get; } = new();
        public PodCredential? Credential { get; set; }
        public bool IsRequesting { get; set; }
        public DateTimeOffset RetryAt { get; set; }
        public string? Error { get; set; }

        public void Dispose()
        {
            Released.Cancel();
            Released.Dispose();
        }
    }
}
