using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Images.Mirror;
using Trireme.Kubelet.Images.Providers;
using Trireme.Kubelet.Objects;

namespace Trireme.Kubelet.Images;

/// <summary>What came of making an image available: the image, or the waiting reason that the container shows.</summary>
internal readonly record struct ImageResult(Cri.V1.Image? Image, string Reason, string Message)
{
}

/// <summary>Makes images available to containers: policy, credentials, a bounded number of pulls at once, back-off after failures.</summary>
internal sealed class ImageManager(
    ICri cri, IPodObjects objects, PulledImages pulled, IEventRecorder events, TimeProvider time, int maxParallelPulls,
    ImageMirror? mirror = null, string? nodeCredentialsFile = null)
{
    private readonly CrashLoopBackOff _backOff = new(time);
    private readonly Dictionary<string, DateTimeOffset> _failedAt = new(StringComparer.Ordinal);
    private readonly Lock _lock = new();
    private readonly FairPlaces _places = new(maxParallelPulls, TimeSpan.FromMinutes(1), time);

    public CredentialProviders? Providers { get; init; }

    /// <summary>While it is false, only the registry is asked. The mirror still keeps its copies.</summary>
    public Func<bool> MayUsePeers { get; init; } = () => true;

    /// <summary>Makes the image of a container available.</summary>
    public Task<ImageResult> EnsureAsync(Pod pod, Container container, Cri.V1.PodSandboxConfig sandbox, CancellationToken cancellationToken) =>
        EnsureAsync(pod, container.Image ?? "", container.ImagePullPolicy, $"spec.containers{{{container.Name}}}", sandbox, cancellationToken);

    /// <summary>Makes an image available.</summary>
    /// <param name="pod">The pod that needs it, with its credentials.</param>
    /// <param name="name">Name of the image as the pod has it.</param>
    /// <param name="wanted">When to pull it; null for what its tag suggests.</param>
    /// <param name="path">The part of the pod that events are about; null for the pod.</param>
    /// <param name="sandbox">The pod's sandbox.</param>
    /// <param name="cancellationToken">Gives the pull up.</param>
    public async Task<ImageResult> EnsureAsync(
        Pod pod, string name, string? wanted, string? path, Cri.V1.PodSandboxConfig sandbox, CancellationToken cancellationToken)
    {
        if (!ImageReference.TryParse(name, out var reference) || PeerPuller.IsReserved(reference))
        {
            var message = $"Failed to apply default image tag \"{name}\": couldn't parse image name \"{name}\": invalid reference format";
            events.Event(pod, "Warning", "InspectFailed", message, path);
            return new ImageResult(null, "InvalidImageName", message);
        }

        var policy = wanted ?? (reference.Tag == "latest" ? PullPolicy.Always : PullPolicy.IfNotPresent);
        var present = policy == PullPolicy.Always ? null : await cri.ImageStatusAsync(reference.ToString(), cancellationToken);
        if (present is not null && await pulled.MayUseAsync(present.Id, reference, () => CredentialsAsync(pod, reference, cancellationToken)))
        {
            events.Event(pod, "Normal", "Pulled", $"Container image \"{name}\" already present on machine and can be accessed by the pod", path);

            // If another container of the pod always pulls this tag, a cached image must not count as the registry's answer.
            if (PodRevision.Of(pod, reference.ToString()) == PodRevision.Any)
            {
                await ShareAsync(pod, reference, present, cancellationToken);
            }

            return new ImageResult(present, "", "");
        }

        if (policy == PullPolicy.Never)
        {
            // The same for an image that is another tenant's: who may not use it is not told that it is here.
            var message = $"Container image \"{name}\" is not present with pull policy of Never";
            events.Event(pod, "Warning", "ErrImageNeverPull", message, path);
            return new ImageResult(null, "ErrImageNeverPull", message);
        }

        var key = $"{pod.Uid()}_{name}";
        if (InBackOff(key))
        {
            var message = $"Back-off pulling image \"{name}\"";
            events.Event(pod, "Normal", "BackOff", message, path);
            return new ImageResult(null, "ImagePullBackOff", message);
        }

        return await PullAsync(pod, name, reference, sandbox, key, path, cancellationToken);
    }

    /// <summary>Shares the images of a running pod that the mirror has no record of, as after an upgrade.</summary>
    public async Task AdoptAsync(Pod pod, CancellationToken cancellationToken)
    {
        var known = (mirror?.Records.All ?? []).Where(r => r.Pod.SharesAccountWith(PodIdentity.Of(pod))).ToList();
        foreach (var name in PodIdentity.ImagesOf(pod))
        {
            // By name: after an edit of the pod, the ID in its status belongs to another tag.
            if (ImageReference.TryParse(name, out var reference)
                && !known.Exists(r => r.Image == reference.ToString() && (r.Revision is null || r.Revision == PodRevision.Of(pod, r.Image)))
                && await cri.ImageStatusAsync(reference.ToString(), cancellationToken) is { } image)
            {
                await ShareAsync(pod, reference, image, cancellationToken);
            }
        }
    }

    public void Forget(string podUid)
    {
        _backOff.ForgetPrefix(podUid + "_");
        lock (_lock)
        {
            foreach (var key in _failedAt.Keys.Where(k => k.StartsWith(podUid + "_", StringComparison.Ordinal)).ToList())
            {
                _failedAt.Remove(key);
            }
        }
    }

    /// <summary>Gives the mirror an image, together with the pull secret that entitles the pod to it.</summary>
    private async Task ShareAsync(Pod pod, ImageReference name, Cri.V1.Image image, CancellationToken cancellationToken)
    {
        if (mirror is null)
        {
            return;
        }

        if (await MayUseAsync([]))
        {
            mirror.Records.Add(pod, name, image, secret: null);
            return;
        }

        foreach (var credential in await CredentialsAsync(pod, name, cancellationToken))
        {
            if (await MayUseAsync([credential]))
            {
                mirror.Records.Add(pod, name, image, credential.Secret);
                return;
            }
        }

        Task<bool> MayUseAsync(IReadOnlyList<PullCredential> credentials) =>
            pulled.MayUseAsync(image.Id, name, () => Task.FromResult(credentials));
    }

    private bool InBackOff(string key)
    {
        lock (_lock)
        {
            return _failedAt.TryGetValue(key, out var at) && _backOff.Remaining(key, at) > TimeSpan.Zero;
        }
    }

    private async Task<ImageResult> PullAsync(
        Pod pod, string name, ImageReference reference, Cri.V1.PodSandboxConfig sandbox, string key, string? path, CancellationToken cancellationToken)
    {
        events.Event(pod, "Normal", "Pulling", $"Pulling image \"{name}\"", path);
        var asked = time.GetTimestamp();

        // First, so that a slow provider neither occupies a pull slot nor looks like a silent registry.
        var provided = Providers is null ? [] : await Providers.LoginsAsync(pod, reference, cancellationToken);
        using var place = await _places.TakeAsync(pod.Namespace(), pod.Spec?.Priority ?? 0, cancellationToken);
        try
        {
            var began = time.GetTimestamp();
            var request = new PullRequest(pod, reference, await CredentialsAsync(pod, reference, cancellationToken), sandbox);
            var image = mirror is null || !MayUsePeers()
                ? await PullAndRecordAsync(request, provided, cancellationToken)
                : await mirror.Fallback.PullAsync(request, stop => PullAndRecordAsync(request, provided, stop), place.Dispose, cancellationToken);
            events.Event(
                pod,
                "Normal",
                "Pulled",
                $"Successfully pulled image \"{name}\" in {Seconds(began)} ({Seconds(asked)} including waiting). Image size: {image.Size} bytes.",
                path);
            _backOff.Reset(key);
            return new ImageResult(image, "", "");
        }
        catch (CriException e)
        {
            var message = $"Failed to pull image \"{name}\": {e.Message}";
            events.Event(pod, "Warning", "Failed", message, path);
            var now = time.GetUtcNow();
            _backOff.Next(key, now);
            lock (_lock)
            {
                _failedAt[key] = now;
            }

            return new ImageResult(null, "ErrImagePull", e.Message);
        }
    }

    private async Task<Cri.V1.Image> PullAndRecordAsync(PullRequest request, List<RegistryLogin> provided, CancellationToken cancellationToken)
    {
        var (pod, reference, credentials, sandbox) = request;
        var note = credentials.Count > 0 ? pulled.Begin(reference) : null;
        try
        {
            List<RegistryLogin> logins =
            [
                .. credentials.Where(c => !c.IsAccount).Select(c => new RegistryLogin(c.Auth, c)),
                .. provided,
                .. NodeCredentials.For(reference, nodeCredentialsFile).Select(auth => new RegistryLogin(auth, null)),
            ];
            var used = await PullAsync(logins, reference, sandbox, cancellationToken);
            var image = await cri.ImageStatusAsync(reference.ToString(), cancellationToken)
                ?? throw new CriException(Grpc.Core.StatusCode.NotFound, "image not found after it was pulled");
            pulled.Add(image.Id, reference, used);
            Forget(note);
            await ShareAsync(pod, reference, image, cancellationToken);
            return image;
        }
        catch (CriException)
        {
            Forget(note);
            throw;
        }

        // Not when the pull was given up: the runtime may bring it to an end.
        void Forget(string? note)
        {
            if (note is not null)
            {
                pulled.End(note);
            }
        }
    }

    /// <summary>Tries the logins in order; the last failure is the one that is told.</summary>
    /// <returns>The pull secret or service account that worked; null if the image needed none.</returns>
    private async Task<PullCredential?> PullAsync(
        List<RegistryLogin> logins, ImageReference reference, Cri.V1.PodSandboxConfig sandbox, CancellationToken cancellationToken)
    {
        for (var i = 0; ; i++)
        {
            try
            {
                await cri.PullImageAsync(reference.ToString(), logins.ElementAtOrDefault(i).Auth, sandbox, cancellationToken);
                return logins.ElementAtOrDefault(i).Owner;
            }
            catch (CriException) when (i < logins.Count - 1)
            {
                // The next credential may do.
            }
        }
    }

    private async Task<IReadOnlyList<PullCredential>> CredentialsAsync(Pod pod, ImageReference reference, CancellationToken cancellationToken)
    {
        var keyring = new DockerKeyring();
        foreach (var secret in pod.Spec?.ImagePullSecrets ?? [])
        {
            // A missing pull secret is no error: the image may be public.
            if (secret.Name is { Length: > 0 } name && await objects.FindSecretAsync(pod, name, cancellationToken) is { } found)
            {
                keyring.Add(found);
            }
        }

        return Providers is not null && await Providers.IdentityAsync(pod, reference, cancellationToken) is { } account
            ? [.. keyring.For(reference), account]
            : keyring.For(reference);
    }

    private string Seconds(long since) => $"{time.GetElapsedTime(since).TotalMilliseconds:0}ms";
}
