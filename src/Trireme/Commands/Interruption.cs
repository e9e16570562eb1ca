using System.CommandLine;
using Trireme.Output;
using Trireme.Packaging;

namespace Trireme.Commands;

/// <summary>What the first Ctrl-C or SIGTERM does to a command. A second one always ends the process.</summary>
/// <remarks>
/// Every command is cancelled. One that is in neither list may hold a lock or have something to undo, so it is awaited.
/// </remarks>
internal static class Interruption
{
    // Long enough for cancellation to kill child processes, such as a credential plugin.
    private static readonly TimeSpan s_gracePeriod = TimeSpan.FromMilliseconds(200);
    private static volatile bool s_isReadingInput;

    /// <summary>Servers, which drain and choose their exit code. <c>lab exec</c> leaves Ctrl-C to its child.</summary>
    internal static string[] SelfManaged { get; } =
    [
        "server",
        "supervisor",
        "fencing-guard",
        "storage-agent",
        "apiserver",
        "controller-manager",
        "scheduler",
        "kubelet",
        "hollow-kubelet",
        "proxy",
        "dns",
        "ingress",
        "demo",
        "ui",
        "chaos backend",
        "lab exec",
    ];

    /// <summary>Commands that have nothing to undo, with their subcommands.</summary>
    internal static string[] Immediate { get; } =
    [
        "check",
        "advise",
        "import",
        "preflight",
        "reboot",
        "rollout",
        "shutdown",
        "status",
        "why",
        "cluster export",
        "config",
        "token",
        "failover",
        "storage enable",
        "storage add",
        "storage remove",
        "storage status",
        "storage unblock",
        "storage orphans",
        "storage backup list",
        "storage backup verify",
        "version",
        "completion",
        "kubeconfig",
        "packaging",
        "certs check",
        "chaos faults",
        "chaos plan",
        "chaos verify",
        "engines list",
        "engines verify",
        "etcd status",
        "etcd snapshot list",
        "snapshot list",
        "lab list",
        "logs",
        "notifications",
        "load draw",
        "upgrade plan",
    ];

    /// <summary>Runs a command and returns the exit code of the process, which must then end.</summary>
    public static int Run(Command command, Func<Task<int>> invoke, TextWriter errors, CancellationToken stopping)
    {
        if (IsListed(command, SelfManaged))
        {
            return invoke().GetAwaiter().GetResult();
        }

        // This thread only waits, so it reacts even if the command is computing or blocked in a system call.
        var running = Task.Run(invoke, CancellationToken.None);
        var finished = ((IAsyncResult)running).AsyncWaitHandle;
        WaitHandle.WaitAny([finished, stopping.WaitHandle]);
        if (!stopping.IsCancellationRequested)
        {
            return running.GetAwaiter().GetResult();
        }

        var hasFinished = finished.WaitOne(s_gracePeriod);
        if (s_isReadingInput || IsListed(command, Immediate))
        {
            return (int)ExitCode.Interrupted;
        }

        if (!hasFinished)
        {
            AnnounceCleanup(errors);
        }

        var succeeded = running.GetAwaiter().GetResult() == (int)ExitCode.Done;
        return (int)(succeeded ? ExitCode.Done : ExitCode.Interrupted);
    }

    /// <summary>Lets Ctrl-C end a blocking read. Use it only before the command has changed anything.</summary>
    public static T ReadInput<T>(Func<T> read)
    {
        s_isReadingInput = true;
        try
        {
            return read();
        }
        finally
        {
            s_isReadingInput = false;
        }
    }

    private static bool IsListed(Command command, string[] names)
    {
        var words = $"{command.FullName()} ".Replace(" ls ", " list ", StringComparison.Ordinal);
        return names.Any(name => words.StartsWith($"trireme {name} ", StringComparison.Ordinal));
    }

    private static void AnnounceCleanup(TextWriter errors)
    {
        try
        {
            errors.WriteLine("trireme: interrupted; cleaning up. Press Ctrl-C again to exit without finishing.");
        }
        catch (IOException)
        {
            // A closed terminal must not stop the cleanup.
        }
    }
}
