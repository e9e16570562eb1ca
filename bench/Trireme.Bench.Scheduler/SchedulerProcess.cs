using System.Diagnostics;
using System.Globalization;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Scheduler;

namespace Trireme.Bench.Scheduler;

/// <summary>The whole scheduler in a process of its own, which is this program once more, so that it can be asked what it has allocated.</summary>
internal sealed class SchedulerProcess(string kubeconfig) : IDisposable
{
    public const string Verb = "serve";

    public Process Process { get; } =
        Process.Start(new ProcessStartInfo(Environment.ProcessPath!, [Verb, kubeconfig]) { RedirectStandardInput = true, RedirectStandardOutput = true })!;

    /// <summary>The other process: answers each line with the bytes allocated so far, and ends with its input.</summary>
    public static async Task ServeAsync(string kubeconfig)
    {
        using var stop = new CancellationTokenSource();
        using var client = ApiClient.Create(Kubeconfig.Load(kubeconfig), NullLoggerFactory.Instance, TimeProvider.System, "trireme-scheduler/bench");
        var scheduler = SchedulerHost.RunAsync(new SchedulerOptions { LeaderElect = false, SecurePort = null }, client, NullLoggerFactory.Instance, TimeProvider.System, stop.Token);
        while (Console.ReadLine() is not null)
        {
            Console.WriteLine(GC.GetTotalAllocatedBytes(precise: true));
        }

        await stop.CancelAsync();
        await scheduler.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public long Allocated()
    {
        Process.StandardInput.WriteLine();
        return long.Parse(Process.StandardOutput.ReadLine()!, CultureInfo.InvariantCulture);
    }

    public void Dispose()
    {
        Process.StandardInput.Close();
        Process.WaitForExit();
        Process.Dispose();
    }
}
