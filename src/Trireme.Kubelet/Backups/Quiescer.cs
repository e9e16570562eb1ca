using System.Collections.Concurrent;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Kubelet.Cri;

namespace Trireme.Kubelet.Backups;

/// <summary>Runs pods' backup hooks, and freezes the pods in between. Each backup does so in a session of its own.</summary>
/// <remarks>
/// The node owes each pod its post hook from the moment it starts the pre hook. It runs that when the backup says so,
/// when the backup's request breaks, or after its own restart. Until then, no other session gets the pod.
/// </remarks>
internal sealed class Quiescer : IAsyncDisposable
{
    /// <summary>How long hooks wait for a pod that another session has.</summary>
    public static readonly TimeSpan HookPatience = TimeSpan.FromSeconds(30);

    /// <summary>The same for a freeze. It is short, because the backup's pods on other nodes are frozen meanwhile.</summary>
    public static readonly TimeSpan FreezePatience = TimeSpan.FromSeconds(5);

    // No request can name it.
    private const string RecoverySession = "recovery";

    private static readonly TimeSpan s_holdLimit = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan s_retryDelay = TimeSpan.FromSeconds(2);

    private readonly Func<string, Pod?> _findPod;
    private readonly Func<Pod, string> _cgroupOf;
    private readonly ICri _cri;
    private readonly PodFreezer _freezer;
    private readonly HookRunner _hooks;
    private readonly TimeProvider _time;
    private readonly PodReservations _pods;
    private readonly List<OwedHook> _inherited;
    private readonly SessionSlots _slots = new();
    private readonly Lock _lock = new();
    private readonly Dictionary<string, Hold> _holds = [];

    public Quiescer(
        Func<string, Pod?> findPod,
        Func<Pod, string> cgroupOf,
        ICri cri,
        PodFreezer freezer,
        HookRunner hooks,
        TimeProvider time
    )
    {
        (_findPod, _cgroupOf, _cri, _freezer, _hooks, _time) = (findPod, cgroupOf, cri, freezer, hooks, time);
        _pods = new(time);
        _inherited = hooks.ReadOwed().ConvertAll(pod => new OwedHook(pod, _pods.Reserve(RecoverySession, pod)));
    }

    /// <summary>Runs the pre hooks, waits for <see cref="Resume"/> or ten minutes, thaws, and runs the post hooks.</summary>
    /// <param name="session">Its earlier hold ends first.</param>
    /// <param name="podUids">Unknown pods are left out.</param>
    /// <param name="report">Gets what went wrong with the pre hooks.</param>
    /// <param name="cancellationToken">Runs the post hooks at once.</param>
    /// <returns>What went wrong afterwards.</returns>
    /// <exception cref="TooManySessionsException">Nothing was done.</exception>
    public async Task<List<string>> HoldAsync(
        string session,
        IEnumerable<string> podUids,
        Func<List<string>, Task> report,
        CancellationToken cancellationToken
    )
    {
        using var slot = _slots.Enter(session);
        var hold = new Hold();
        List<string> problems;
        try
        {
            await TakeOverAsync(session, hold);
            await report(await BeginAsync(session, hold, podUids, cancellationToken));

            // A server that loses power closes no connection.
            await ((Task)hold.Released.Task.WaitAsync(s_holdLimit, _time, cancellationToken)).ConfigureAwait(
                ConfigureAwaitOptions.SuppressThrowing
            );
            hold.Released.TrySetResult($"the post hooks ran early, after {s_holdLimit.TotalMinutes} minutes");
        }
        finally
        {
            problems = await EndAsync(session, hold);
        }

        return await hold.Released.Task is { } early ? [.. problems, early] : problems;
    }

    /// <summary>Lets the session's post hooks run. False if it holds no pods.</summary>
    public bool Resume(string session)
    {
        lock (_lock)
        {
            return _holds.TryGetValue(session, out var hold) && hold.Released.TrySetResult(null);
        }
    }

    /// <exception cref="IOException">A pod cannot be frozen, or another session has it.</exception>
    public async Task FreezeAsync(
        string session,
        IEnumerable<string> podUids,
        TimeSpan limit,
        CancellationToken cancellationToken
    )
    {
        var (pods, cgroups) = (Find(podUids), new List<string>());
        List<Reservation> reservations = [_slots.Enter(session)];
        try
        {
            reservations.AddRange(await _pods.ReserveAsync(session, pods, FreezePatience, cancellationToken));
            foreach (var pod in pods)
            {
                if ((await PodRuntimeStatus.ReadAsync(_cri, pod.Uid(), cancellationToken)).Sandboxes.Count > 0)
                {
                    cgroups.Add(_cgroupOf(pod));
                }
            }

            await _freezer.FreezeAsync(session, [.. cgroups], limit, Release, cancellationToken);
        }
        catch
        {
            _freezer.Thaw(session);
            Release();
            throw;
        }

        void Release() => reservations.ForEach(reservation => reservation.Dispose());
    }

    /// <inheritdoc cref="PodFreezer.Thaw"/>
    public bool Thaw(string session) => _freezer.Thaw(session);

    /// <summary>Runs the post hooks that an earlier kubelet owed, once the runtime answers.</summary>
    public async Task RecoverAsync(CancellationToken cancellationToken)
    {
        while (_inherited is [var first, ..])
        {
            try
            {
                await PodRuntimeStatus.ReadAsync(_cri, first.Pod.Uid(), cancellationToken);
                await Task.WhenAll(_inherited.Select(RunPostHookAsync));
                _inherited.Clear();
            }
            catch (CriException)
            {
                await Task.Delay(s_retryDelay, _time, cancellationToken);
            }
        }
    }

    public ValueTask DisposeAsync()
    {
        _freezer.ThawAll();
        return ValueTask.CompletedTask;
    }

    private List<Pod> Find(IEnumerable<string> podUids) => [.. podUids.Distinct().Select(_findPod).OfType<Pod>()];

    // Servers of release 0.4.0 share one session, and the earlier one may have lost power.
    private async Task TakeOverAsync(string session, Hold hold)
    {
        Hold? earlier;
        lock (_lock)
        {
            earlier = _holds.GetValueOrDefault(session);
            _holds[session] = hold;
        }

        earlier?.Released.TrySetResult("the post hooks ran early, because another backup began");
        await (earlier?.Ended.Task ?? Task.CompletedTask);
        _freezer.Thaw(session);
    }

    private async Task<List<string>> BeginAsync(
        string session,
        Hold hold,
        IEnumerable<string> podUids,
        CancellationToken cancellationToken
    )
    {
        var pods = Find(podUids).FindAll(BackupHook.IsDeclaredBy);
        try
        {
            hold.Reservations = await _pods.ReserveAsync(session, pods, HookPatience, cancellationToken);
        }
        catch (IOException error)
        {
            return [$"the backup hooks did not run: {error.Message}"];
        }

        var problems = await Task.WhenAll(
            pods.Zip(hold.Reservations, (pod, reservation) =>
                _hooks.RunPreAsync(pod, () => hold.Owed.Add(new(pod, reservation)), cancellationToken)
            )
        );
        return [.. problems.OfType<string>()];
    }

    private async Task<List<string>> EndAsync(string session, Hold hold)
    {
        try
        {
            _freezer.Thaw(session);
            return [.. (await Task.WhenAll(hold.Owed.Select(RunPostHookAsync))).OfType<string>()];
        }
        finally
        {
            hold.Reservations.ForEach(reservation => reservation.Dispose());
            lock (_lock)
            {
                if (_holds.GetValueOrDefault(session) == hold)
                {
                    _holds.Remove(session);
                }
            }

            hold.Ended.SetResult();
        }
    }

    // Each pod is free as soon as its own hook has ended.
    private async Task<string?> RunPostHookAsync(OwedHook owed)
    {
        using (owed.Reservation)
        {
            return await _hooks.RunPostAsync(owed.Pod);
        }
    }

    private sealed record OwedHook(Pod Pod, Reservation Reservation);

    /// <summary>A session's pods between their pre and post hooks.</summary>
    private sealed class Hold
    {
        /// <summary>Its result is null if the backup has resumed the pods, and otherwise the problem to report.</summary>
        public TaskCompletionSource<string?> Released { get; } =
            new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Ended { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public List<Reservation> Reservations { get; set; } = [];

        public ConcurrentBag<OwedHook> Owed { get; } = [];
    }
}
