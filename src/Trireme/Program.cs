using System.CommandLine;
using System.CommandLine.Parsing;
using Trireme.Commands;
using Trireme.Component.Lifetime;
using Trireme.Output;

var root = CommandTable.Create();
using var signals = new ShutdownSignals();
try
{
    var parsed = root.Parse(args);
    if (parsed.Errors.Count > 0)
    {
        return (int)RefuseUsage(parsed);
    }

    MachineClock.ObeyLab();

    // Most commands end before it looks for the first time; components live for months.
    _ = new HeapTrimmer(TimeProvider.System).RunAsync(signals.Token);

    // The library's own handling ends the process two seconds after a signal, which is too soon for a server that drains its requests.
    return await parsed.InvokeAsync(new InvocationConfiguration { ProcessTerminationTimeout = null, EnableDefaultExceptionHandler = false }, signals.Token);
}
catch (OperationCanceledException) when (signals.Token.IsCancellationRequested)
{
    return (int)ExitCode.Interrupted;
}
catch (Exception e)
{
    return (int)CommandFailure.Report(e);
}

static ExitCode RefuseUsage(ParseResult parsed)
{
    // A mistyped subcommand is also a missing one; what was typed says more.
    var error = parsed.Errors.FirstOrDefault(e => e.Message.StartsWith("Unrecognized", StringComparison.Ordinal)) ?? parsed.Errors[0];
    var words = new List<string>();
    for (SymbolResult? result = parsed.CommandResult; result is CommandResult { Command: not RootCommand } command; result = result.Parent)
    {
        words.Insert(0, command.Command.Name);
    }

    CommandFailure.Report($"{error.Message} (see '{string.Join(' ', [.. words.Prepend("trireme"), "--help"])}')");
    return ExitCode.Usage;
}
