using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.ApiServer.Pipeline;
using Trireme.ApiServer.Requests;
using Trireme.Component.Metrics;
using Trireme.Primitives;

namespace Trireme.ApiServer.FlowControl;

/// <summary>Lets a request run when its priority level has a slot for it, else answers 429: try again.</summary>
/// <remarks>
/// A watch holds its slot until its initial events are sent, but no longer than other requests may last: its client may read slowly, or never.
/// Logs, exec and proxying hold none.
/// </remarks>
internal sealed class FlowControlStage(FlowController controller, MetricsRegistry metrics, TimeProvider time, RequestHandler next)
{
    private const int UnpacedRequests = 32;
    private const int MaxPacedRejections = 2000;

    /// <summary>A quarter of the time that a request has, as Kubernetes allows for waiting.</summary>
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(15);

    // A client that retries at once would otherwise take the CPUs with its rejections.
    private readonly CpuGate _rejections = new(2 * Environment.ProcessorCount);

    private readonly CounterFamily _rejected = metrics.Counter(
        "apiserver_flowcontrol_rejected_requests_total", "Number of requests rejected by API Priority and Fairness.", "flow_schema", "priority_level");

    private readonly CounterFamily _dispatched = metrics.Counter(
        "apiserver_flowcontrol_dispatched_requests_total", "Number of requests executed by API Priority and Fairness.", "flow_schema", "priority_level");

    public async Task InvokeAsync(HttpContext http, RequestContext context)
    {
        if (LongRunning.Is(context.Info) && context.Info.Verb != "watch")
        {
            await next(http, context);
            return;
        }

        var held = await AcquireAsync(http, context, context.Info.Verb == "watch" ? DeadlineStage.Longest : null);
        if (held is null)
        {
            // Not thrown: unwinding the pipeline takes CPU that an overloaded server lacks.
            await StatusWriter.WriteAsync(http, TooManyRequests());
            return;
        }

        context.ReleaseSlot = held.Release;
        try
        {
            await held.AwaitCpuAsync();
            await next(http, context);
        }
        finally
        {
            held.Release();
        }
    }

    /// <summary>Takes a slot of the request's present user for work that comes before this stage.</summary>
    /// <returns>Gives it back.</returns>
    /// <exception cref="ApiStatusException">429: there is none.</exception>
    public async ValueTask<Action> HoldAsync(HttpContext http, RequestContext context) => (await AcquireAsync(http, context, null) ?? throw TooManyRequests()).Release;

    private static ApiStatusException TooManyRequests() => new(ApiStatus.TooManyRequests("Too many requests, please try again later.", retryAfterSeconds: 1));

    private async ValueTask<Slot?> AcquireAsync(HttpContext http, RequestContext context, TimeSpan? longest)
    {
        var classification = controller.Classify(context.Info, context.User);
        var (schema, level, flow) = classification;
        http.Response.Headers["X-Kubernetes-PF-FlowSchema-UID"] = classification.SchemaUid;
        http.Response.Headers["X-Kubernetes-PF-PriorityLevel-UID"] = classification.LevelUid;
        if (!await level.AcquireAsync(flow, s_patience, time, http.RequestAborted))
        {
            _rejected.With(schema, level.Name).Increment();
            await (_rejections.Waiting < MaxPacedRejections ? _rejections.EnterAsync() : Task.CompletedTask);
            return null;
        }

        _dispatched.With(schema, level.Name).Increment();
        return new Slot(level, flow, longest ?? level.LongestHold, time);
    }

    /// <summary>A slot that is given back once, by whoever is first: its holder, or the end of the time for which it may be held.</summary>
    private sealed class Slot
    {
        private readonly PriorityLevel _level;
        private readonly FlowKey _flow;
        private readonly ITimer? _latest;
        private int _released;

        public Slot(PriorityLevel level, FlowKey flow, TimeSpan? longest, TimeProvider time)
        {
            (_level, _flow) = (level, flow);
            _latest = longest is { } due ? time.CreateTimer(static slot => ((Slot)slot!).Release(), this, due, Timeout.InfiniteTimeSpan) : null;
        }

        public Task AwaitCpuAsync() => _level.Running > UnpacedRequests ? _level.Cpu.EnterAsync() : Task.CompletedTask;

        public void Release()
        {
            if (Interlocked.Exchange(ref _released, 1) == 0)
            {
                _latest?.Dispose();
                _level.Release(_flow);
            }
        }
    }
}
