using Trireme.Api.Models.Core.V1;

namespace Trireme.Kubelet.Backups;

/// <summary>Gives each pod to one backup session at a time.</summary>
/// <remarks>Hooks and freezes share it, because no hook can run in a pod that another session has frozen.</remarks>
internal sealed class PodReservations(TimeProvider time)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, (string Session, int Uses)> _owners = [];
    private TaskCompletionSource _released = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Takes all pods or none, so that two sessions never wait for each other.</summary>
    /// <returns>A reservation for each pod, in their order.</returns>
    /// <exception cref="IOException">Another session still has one after <paramref name="maxWait"/>.</exception>
    public async Task<List<Reservation>> ReserveAsync(
        string session,
        List<Pod> pods,
        TimeSpan maxWait,
        CancellationToken cancellationToken
    )
    {
        using var deadline = new CancellationTokenSource(maxWait, time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellationToken);
        while (true)
        {
            Task released;
            lock (_lock)
            {
                if (pods.Find(pod => IsTakenFrom(session, pod)) is not { } busy)
                {
                    return pods.ConvertAll(pod => Reserve(session, pod));
                }

                if (deadline.IsCancellationRequested)
                {
                    throw new IOException($"another backup is using the pod {busy.Name()}");
                }

                released = _released.Task;
            }

            await released.WaitAsync(stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
        }
    }

    /// <summary>Only for a pod that no other session can have.</summary>
    public Reservation Reserve(string session, Pod pod)
    {
        var uid = pod.Uid();
        lock (_lock)
        {
            _owners[uid] = (session, _owners.GetValueOrDefault(uid).Uses + 1);
        }

        return new(() => Release(uid));
    }

    private bool IsTakenFrom(string session, Pod pod) =>
        _owners.TryGetValue(pod.Uid(), out var owner) && owner.Session != session;

    private void Release(string uid)
    {
        lock (_lock)
        {
            _owners.Remove(uid, out var owner);
            if (owner.Uses > 1)
            {
                _owners[uid] = owner with { Uses = owner.Uses - 1 };
                return;
            }

            _released.SetResult();
            _released = new(TaskCreationOptions.RunContinuationsAsynchronously);
        }
    }
}
