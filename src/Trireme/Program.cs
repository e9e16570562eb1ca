using System.CommandLine;
using System.Runtime;
using Trireme.Ceph;
using Trireme.Commands;
using Trireme.Component.Lifetime;
using Trireme.Help;
using Trireme.Output;
using Trireme.Primitives;

try
{
    string[] words = args is ["help", .. var topic] ? [.. topic, "--help"] : args;
    var root = CommandTable.Create();
    var parsed = root.Parse(words);
    if (UsageErrors.LacksOnlySubcommand(parsed))
    {
        root.Parse([.. words, "--help"]).Invoke(new InvocationConfiguration { Output = Console.Error });
        return (int)ExitCode.Usage;
    }

    if (UsageErrors.Describe(parsed) is { } error)
    {
        throw new UsageException(error);
    }

    using var signals = new ShutdownSignals();
    var stopping = signals.Token;
    MachineClock.ObeyLab();
    Polling.HasRealTimers = true;

    // .NET measures a connection with a ping every 2 s while data arrives, to widen its window. These processes keep
    // watches open for months, and their clients ask for a wide window from the start.
    if (parsed.CommandResult.Command.Name is "supervisor" or "apiserver" or "controller-manager" or "scheduler" or "kubelet" or "proxy" or "dns" or "storage-agent")
    {
        AppContext.SetSwitch("System.Net.SocketsHttpHandler.Http2FlowControl.DisableDynamicWindowSizing", true);
    }

    // A fragmented heap is no reason to stop a busy server. HeapTrimmer compacts it when the process is quiet.
    GCSettings.LatencyMode = GCLatencyMode.SustainedLowLatency;

    // Most commands end before it looks for the first time; components live for months.
    _ = new HeapTrimmer(MachineClock.Time).RunAsync(stopping);
    if (Environment.GetEnvironmentVariable(LoopWatch.FileVariable) is { Length: > 0 } stuckLoops)
    {
        _ = new LoopWatch().RunAsync(stuckLoops, MachineClock.Time, stopping);
    }

    return CephExit.With(Interruption.Run(parsed.CommandResult.Command, () => InvokeAsync(parsed, stopping), Console.Error, stopping));
}
catch (Exception e)
{
    return (int)CommandFailure.Report(e);
}

static async Task<int> InvokeAsync(ParseResult parsed, CancellationToken stopping)
{
    try
    {
        // The library's own handling ends the process two seconds after a signal, which is too soon for a server that drains its requests.
        return await parsed.InvokeAsync(new InvocationConfiguration { ProcessTerminationTimeout = null, EnableDefaultExceptionHandler = false }, stopping);
    }
    catch (OperationCanceledException) when (stopping.IsCancellationRequested)
    {
        return (int)ExitCode.Interrupted;
    }
    catch (Exception e)
    {
        return (int)CommandFailure.Report(UsageErrors.DescribeEmptyPath(parsed, e) is { } empty ? new UsageException(empty) : e);
    }
}
