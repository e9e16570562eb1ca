using Trireme.Primitives;

namespace Trireme.ApiServer.FlowControl;

/// <summary>
/// A share of the server's concurrency. A flow (user or namespace) has at most half of its slots, and requests above that wait in a queue of their flow: what
/// becomes free goes to the flow that has the least, so that one busy client delays itself and not its neighbours.
/// </summary>
/// <remarks>
/// <code>
///            slot free, flow below half        slot given back to the flow that has the fewest
/// request ----------------------------&gt; running        queued --------------------------------&gt; running
///    |  no slot, room in the flow's queue                 ^
///    +----------------------------------------------------+
///    |  no slot, no room: rejected at once
/// </code>
/// The half holds also while nobody else asks: slots that slow requests of one flow fill would come back too late for those that ask next.
/// Thread-safe; the lock is held for a few dictionary operations only.
/// </remarks>
public sealed class PriorityLevel(string name)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<FlowKey, Flow> _flows = []; // those that run or wait
    private readonly LinkedList<Flow> _turns = new(); // those that wait; who got a slot goes to the end
    private int _running;
    private int _waiting;
    private SeatPool? _pool;
    private int _lendablePercent;
    private int? _borrowingLimitPercent;

    public string Name { get; } = name;

    /// <summary>After so long a request gives its slot back, and runs on without; null for never.</summary>
    public TimeSpan? LongestHold { get; init; }

    /// <summary>Whether nothing is limited.</summary>
    public bool IsExempt { get; private set; }

    /// <summary>Requests that run at once.</summary>
    public int Concurrency { get; private set; } = 1;

    /// <summary>Requests of one flow that may wait; 0: none, the level rejects.</summary>
    public int QueueLength { get; private set; }

    /// <summary>Requests that run now.</summary>
    public int Running => Volatile.Read(ref _running);

    /// <summary>Requests that wait now.</summary>
    public int Waiting => Volatile.Read(ref _waiting);

    /// <summary>Paces the start of requests while many run. Slots are sized for requests that wait, and far outnumber the CPUs.</summary>
    internal CpuGate Cpu { get; } = new(2 * Environment.ProcessorCount);

    /// <summary>Slots that other levels may use while they are idle here.</summary>
    internal int Lendable => (int)PercentOfSlots(_lendablePercent);

    /// <summary>Lends to a pool and borrows from it; a null limit is none.</summary>
    internal void Share(SeatPool pool, int lendablePercent, int? borrowingLimitPercent)
    {
        lock (_lock)
        {
            (_pool, _lendablePercent, _borrowingLimitPercent) = (pool, lendablePercent, borrowingLimitPercent);
        }
    }

    /// <summary>Changes the limits; what runs or waits stays.</summary>
    public void Configure(bool isExempt, int concurrency, int queueLength)
    {
        lock (_lock)
        {
            (IsExempt, Concurrency, QueueLength) = (isExempt, concurrency, queueLength);
            StartWaiting();
        }
    }

    /// <summary>Waits for a slot, which <see cref="Release"/> gives back.</summary>
    /// <returns>False when the flow's queue is full or the wait lasted too long: the request must be rejected.</returns>
    public async ValueTask<bool> AcquireAsync(FlowKey flow, TimeSpan patience, TimeProvider time, CancellationToken cancellationToken)
    {
        Waiter waiter;
        lock (_lock)
        {
            // A lender may have become idle, and those who wait come first.
            StartWaiting();
            if (!_flows.TryGetValue(flow, out var own))
            {
                _flows[flow] = own = new Flow(flow);
            }

            // Whoever waits waits because all slots are taken, or his own half: nobody is overtaken here.
            if (HasSlotFor(own))
            {
                Start(own);
                return true;
            }

            if (own.Queue.Count >= QueueLength)
            {
                ForgetIfIdle(own);
                return false;
            }

            waiter = new Waiter();
            own.Queue.AddLast(waiter);
            _waiting++;
            if (own.Queue.Count == 1)
            {
                _turns.AddLast(own.Turn);
            }
        }

        using var timeout = new CancellationTokenSource(patience, time);
        using var onTimeout = timeout.Token.UnsafeRegister(static w => ((Waiter)w!).Start.TrySetResult(false), waiter);
        using var onCancel = cancellationToken.UnsafeRegister(static w => ((Waiter)w!).Start.TrySetResult(false), waiter);
        var started = await waiter.Start.Task;
        var hasGone = cancellationToken.IsCancellationRequested; // asked once: who goes later gives the slot back himself
        if (!started)
        {
            GiveUp(flow, waiter);
        }
        else if (hasGone)
        {
            // The slot came in the moment in which the client went: nobody else would give it back.
            Release(flow);
        }

        return hasGone ? throw new OperationCanceledException(cancellationToken) : started;
    }

    /// <summary>Gives a slot of a flow back.</summary>
    public void Release(FlowKey flow)
    {
        lock (_lock)
        {
            var own = _flows[flow];
            own.Running--;
            _running--;
            ForgetIfIdle(own);
            StartWaiting();
        }
    }

    private bool HasSlotFor(Flow flow) =>
        IsExempt || ((flow.Key.IsWholeSchema || flow.Running < Concurrency - (Concurrency / 2)) && (_running < Concurrency || CanBorrow()));

    // A level without shares is how administrators block a client, so it borrows nothing.
    private bool CanBorrow() => _running - Concurrency < PercentOfSlots(_borrowingLimitPercent ?? int.MaxValue) && _pool?.HasIdleSeat == true;

    private long PercentOfSlots(int percent) => (((long)Concurrency * percent) + 50) / 100;

    private void Start(Flow flow)
    {
        flow.Running++;
        _running++;
    }

    /// <summary>Gives free slots to waiting requests; those that gave up meanwhile are skipped.</summary>
    private void StartWaiting()
    {
        while (NextInTurn() is { } flow && HasSlotFor(flow))
        {
            var waiter = flow.Queue.First!.Value;
            if (waiter.Start.TrySetResult(true))
            {
                Start(flow);
            }

            Dequeue(flow, waiter);
            if (flow.Queue.Count > 0)
            {
                _turns.Remove(flow.Turn);
                _turns.AddLast(flow.Turn);
            }
        }
    }

    /// <summary>Of the flows that wait the one with the fewest slots; among equals the one whose last turn was longest ago.</summary>
    private Flow? NextInTurn()
    {
        Flow? next = null;
        foreach (var flow in _turns)
        {
            if (next is null || flow.Running < next.Running)
            {
                next = flow;
            }

            if (next.Running == 0)
            {
                break;
            }
        }

        return next;
    }

    /// <summary>Takes a request that waits no longer out of its queue, so that the dead do not fill it.</summary>
    private void GiveUp(FlowKey flow, Waiter waiter)
    {
        lock (_lock)
        {
            if (_flows.TryGetValue(flow, out var own))
            {
                Dequeue(own, waiter);
            }
        }
    }

    private void Dequeue(Flow flow, Waiter waiter)
    {
        if (!flow.Queue.Remove(waiter))
        {
            return;
        }

        _waiting--;
        if (flow.Queue.Count == 0)
        {
            _turns.Remove(flow.Turn);
            ForgetIfIdle(flow);
        }
    }

    private void ForgetIfIdle(Flow flow)
    {
        if (flow.Running == 0 && flow.Queue.Count == 0)
        {
            _flows.Remove(flow.Key);
        }
    }

    private sealed class Flow
    {
        public Flow(FlowKey key) => (Key, Turn) = (key, new LinkedListNode<Flow>(this));

        public FlowKey Key { get; }

        /// <summary>Its place in the row; in it exactly while something is queued.</summary>
        public LinkedListNode<Flow> Turn { get; }

        public int Running { get; set; }

        public LinkedList<Waiter> Queue { get; } = new();
    }

    private sealed class Waiter
    {
        public TaskCompletionSource<bool> Start { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}

/// <summary>Which flow of a level a request belongs to.</summary>
/// <param name="Schema">Name of the flow schema that matched.</param>
/// <param name="Of">The user or namespace that the schema tells apart; null when it tells nobody apart.</param>
public readonly record struct FlowKey(string Schema, string? Of)
{
    /// <summary>Whether this flow is all that its schema matches: it keeps nobody of its schema from his turn, and may take the whole level.</summary>
    public bool IsWholeSchema => Of is null;
}
