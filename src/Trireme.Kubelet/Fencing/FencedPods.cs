using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Component.Checkpoints;
using Trireme.Component.Fencing;
using Trireme.Primitives;

namespace Trireme.Kubelet.Fencing;

/// <summary>Requests permits for the pods that opted in to self-fencing, and tells whether they may start.</summary>
/// <remarks>
/// A pod is marked on disk before it is requested, so that it also waits after a reboot, when its namespace is unknown.
/// The mark stays until the pod is gone or the supervisor confirms that no server can take it over.
/// </remarks>
/// <param name="state">Null for a kubelet without a supervisor, which never starts a fenced pod.</param>
/// <param name="store">Holds the marks.</param>
/// <param name="findNamespace">Null for a namespace that is not known.</param>
/// <param name="clock">The clock of the permit.</param>
/// <param name="time">Paces the loop.</param>
/// <param name="logger">Receives write failures.</param>
internal sealed class FencedPods(
    IFencingState? state,
    CheckpointStore store,
    Func<string, ObjectMeta?> findNamespace,
    Func<TimeSpan> clock,
    TimeProvider time,
    ILogger logger
)
{
    /// <summary>The reason of the event and of the containers' waiting state.</summary>
    public const string WaitReason = "WaitingForFencing";

    private const string Folder = "fenced-pods";
    private static readonly TimeSpan s_period = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_waitingPeriod = TimeSpan.FromMilliseconds(100);

    private readonly Wakeup _wakeup = new(time);
    private readonly Lock _lock = new();
    private readonly HashSet<string> _marked = new(store.List(Folder), StringComparer.Ordinal);
    private readonly HashSet<string> _waiting = new(StringComparer.Ordinal);
    private FencingRequest? _request;
    private volatile string? _error;

    /// <summary>The pods that are bound to this node, as far as they are known.</summary>
    public Func<IReadOnlyList<Pod>> Pods { get; set; } = () => [];

    /// <summary>Whether the pod with a UID is deleted or finished, and has no process left.</summary>
    public Func<string, bool> IsGone { get; set; } = _ => false;

    /// <summary>Called with the UID of a pod that waited and may now start.</summary>
    public Action<string>? Wake { get; set; }

    /// <summary>Why no container of the pod may start now; null when it may.</summary>
    public FencingWait? Check(Pod pod)
    {
        if (!MustWait(pod))
        {
            return null;
        }

        if (state is null)
        {
            return Unavailable("its kubelet was not started by a supervisor that supports it");
        }

        lock (_lock)
        {
            _waiting.Add(pod.Uid());
        }

        _wakeup.Call();
        return (_error ?? state.Guard?.Problem) is { } problem
            ? Unavailable(problem)
            : new FencingWait("Normal", "Waiting for the node's fencing permit, which needs the API");
    }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var hasWaiting = Reconcile();
            await _wakeup.WaitAsync(hasWaiting ? s_waitingPeriod : Polling.Align(s_period), cancellationToken);
        }
    }

    /// <summary>Updates the marks and the request. Returns whether a pod is waiting.</summary>
    internal bool Reconcile()
    {
        if (state is null)
        {
            return false;
        }

        try
        {
            var pods = Pods().ToDictionary(pod => pod.Uid(), StringComparer.Ordinal);
            Unmark(state);
            var areMarked = TryMark(pods.Values);
            Request(state, pods);
            Report(areMarked ? null : "the kubelet cannot write to its checkpoint directory");
            return WakePermitted(pods);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Report(e.Message);
            return false;
        }
    }

    private static FencingWait Unavailable(string problem) =>
        new("Warning", $"The pod needs self-fencing ({FailoverAnnotations.Failover}), but on this node: {problem}");

    // Pods that belong to their node cannot run elsewhere, so stopping them would gain nothing.
    private bool OptsIn(Pod pod) =>
        PodFailover.NeedsPermit(pod.Metadata, findNamespace(pod.Namespace())) && !pod.IsStatic();

    private bool MustWait(Pod pod)
    {
        if (state is null)
        {
            return OptsIn(pod);
        }

        var needsPermit = OptsIn(pod) || IsMarked(pod.Uid());
        return FencingGate.Holds(pod) || (needsPermit && state.Guard?.Covers(pod.Uid(), clock()) != true);
    }

    /// <summary>Whether the guard may be responsible for the pod.</summary>
    public bool IsMarked(string uid)
    {
        lock (_lock)
        {
            return _marked.Contains(uid);
        }
    }

    private bool TryMark(IEnumerable<Pod> pods)
    {
        foreach (var uid in pods.Where(OptsIn).Select(pod => pod.Uid()).Where(uid => !IsMarked(uid) && !IsGone(uid)))
        {
            if (!store.TrySave(Path.Combine(Folder, uid), []))
            {
                return false;
            }

            lock (_lock)
            {
                _marked.Add(uid);
            }
        }

        return true;
    }

    private void Unmark(IFencingState shared)
    {
        var obsolete = _marked.Where(IsGone).ToList();
        if (_request is { Releasing.Length: > 0 } && shared.Permit is { } permit && permit.RequestId == _request.Id)
        {
            obsolete.AddRange(_request.Releasing.Except(permit.Denied));
        }

        foreach (var uid in obsolete)
        {
            store.Delete(Path.Combine(Folder, uid));
            lock (_lock)
            {
                _marked.Remove(uid);
            }
        }
    }

    private void Request(IFencingState shared, Dictionary<string, Pod> pods)
    {
        var marked = _marked.Order(StringComparer.Ordinal).ToList();
        string[] releasing = [.. marked.Where(HasOptedOut)];
        string[] wanted = [.. marked.Except(releasing)];

        var stored = shared.Request;
        var isCurrent = stored is null
            ? marked.Count == 0
            : stored.Id == _request?.Id
                && stored.Pods.SequenceEqual(wanted)
                && stored.Releasing.SequenceEqual(releasing);
        if (!isCurrent)
        {
            var request = new FencingRequest(Guid.NewGuid().ToString(), Environment.ProcessId, wanted, releasing);
            shared.Request = request;
            _request = request;
        }

        bool HasOptedOut(string uid) =>
            pods.TryGetValue(uid, out var pod) && findNamespace(pod.Namespace()) is not null && !OptsIn(pod);
    }

    private bool WakePermitted(Dictionary<string, Pod> pods)
    {
        List<string> waiting;
        lock (_lock)
        {
            waiting = [.. _waiting];
        }

        var done = waiting.FindAll(uid => !pods.TryGetValue(uid, out var pod) || pod.IsTerminal() || !MustWait(pod));
        lock (_lock)
        {
            _waiting.ExceptWith(done);
        }

        done.ForEach(uid => Wake?.Invoke(uid));
        return done.Count < waiting.Count;
    }

    private void Report(string? error)
    {
        if (error is not null && error != _error)
        {
            logger.LogWarning("Failed to request a fencing permit: {Error}", error);
        }

        _error = error;
    }
}

/// <summary>Why a fenced pod waits.</summary>
/// <param name="EventType"><c>Warning</c> when the operator has to act.</param>
/// <param name="Message">For the event and the containers' waiting state.</param>
internal sealed record FencingWait(string EventType, string Message);
