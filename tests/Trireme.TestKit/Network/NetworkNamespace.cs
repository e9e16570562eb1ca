using System.Collections.Concurrent;
using System.Diagnostics;
using System.Runtime.ExceptionServices;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Trireme.TestKit.Network;

/// <summary>A network of a test's own, in which it may do what it likes; needs root.</summary>
public sealed partial class NetworkNamespace : IDisposable
{
    private const int NetworkNamespaces = 0x40000000; // CLONE_NEWNET

    public NetworkNamespace()
    {
        Run("ip", ["netns", "add", Name]).Succeeded();
        Run("ip", ["-n", Name, "link", "set", "lo", "up"]).Succeeded();
    }

    /// <summary>The network of a process, which keeps it.</summary>
    public NetworkNamespace(string process) => Run("ip", ["netns", "attach", Name, process]).Succeeded();

    public string Name { get; } = $"trireme-test-{Environment.ProcessId}-{Guid.NewGuid().ToString("n")[..6]}";

    /// <summary>Runs a program inside.</summary>
    public Result Inside(string program, string arguments, string? input = null) =>
        Run("nsenter", ["--net=/run/netns/" + Name, program, .. arguments.Split(' ')], input);

    /// <summary>Runs code inside, on a thread of its own; sockets that it makes belong there for good.</summary>
    public T Within<T>(Func<T> code)
    {
        T? result = default;
        ExceptionDispatchInfo? failure = null;
        var thread = new Thread(() =>
        {
            try
            {
                using var handle = File.OpenHandle("/run/netns/" + Name);
                if (SetNamespace(handle, NetworkNamespaces) != 0)
                {
                    throw new InvalidOperationException($"{Name} cannot be entered: {Marshal.GetLastPInvokeErrorMessage()}");
                }

                result = code();
            }
            catch (Exception e)
            {
                failure = ExceptionDispatchInfo.Capture(e);
            }
        });
        thread.Start();
        thread.Join();

        // As it was thrown: to callers a cancellation is no failure.
        failure?.Throw();
        return result!;
    }

    /// <summary>Runs code inside to its end, with all that it goes on with after waiting; programs that it starts run inside too.</summary>
    public Task RunWithinAsync(Func<Task> code) => Task.Run(() => Within(() =>
    {
        using var own = new OwnThread();
        SynchronizationContext.SetSynchronizationContext(own);
        var running = code();
        running.GetAwaiter().OnCompleted(own.End);
        own.Run();
        running.GetAwaiter().GetResult();
        return true;
    }));

    /// <summary>Changes addresses, links and routes inside; must succeed.</summary>
    public void Ip(string arguments) => Run("ip", ["-n", Name, .. arguments.Split(' ')]).Succeeded();

    /// <summary>Lays a cable to another one; it is <c>eth0</c> on both sides.</summary>
    public void Connect(string address, NetworkNamespace other, string otherAddress)
    {
        Ip($"link add eth0 type veth peer name eth0 netns {other.Name}");
        foreach (var (side, own) in new[] { (this, address), (other, otherAddress) })
        {
            side.Ip($"addr add {own} dev eth0");
            side.Ip("link set eth0 up");
        }
    }

    public void Dispose() => Run("ip", ["netns", "del", Name]);

    [LibraryImport("libc", EntryPoint = "setns", SetLastError = true)]
    private static partial int SetNamespace(SafeFileHandle handle, int type);

    private static Result Run(string program, IEnumerable<string> arguments, string? input = null)
    {
        var words = arguments.ToList();
        using var process = Process.Start(new ProcessStartInfo(program, words) { RedirectStandardInput = true, RedirectStandardOutput = true, RedirectStandardError = true })!;
        process.StandardInput.Write(input);
        process.StandardInput.Close();
        var errors = process.StandardError.ReadToEndAsync();
        var output = process.StandardOutput.ReadToEnd();
        process.WaitForExit();
        return new Result($"{program} {string.Join(' ', words)}", process.ExitCode, output, errors.GetAwaiter().GetResult());
    }

    /// <summary>Keeps asynchronous code on the thread on which it began.</summary>
    private sealed class OwnThread : SynchronizationContext, IDisposable
    {
        private readonly BlockingCollection<(SendOrPostCallback Next, object? State)> _next = [];

        public override void Post(SendOrPostCallback d, object? state) => _next.Add((d, state));

        public void Run()
        {
            foreach (var (next, state) in _next.GetConsumingEnumerable())
            {
                next(state);
            }
        }

        public void End() => _next.CompleteAdding();

        public void Dispose() => _next.Dispose();
    }

    /// <summary>What a program printed and how it ended.</summary>
    public sealed record Result(string Command, int ExitCode, string Output, string Errors)
    {
        /// <summary>The output, once the exit code has been seen to be 0.</summary>
        public string Succeeded() => ExitCode == 0 ? Output : throw new InvalidOperationException($"{Command}: exit code {ExitCode}\n{Output}\n{Errors}");
    }
}
