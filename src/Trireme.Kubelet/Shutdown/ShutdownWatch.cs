using Microsoft.Extensions.Logging;
using Microsoft.Win32.SafeHandles;
using Tmds.DBus.Protocol;
using Trireme.Primitives;

namespace Trireme.Kubelet.Shutdown;

/// <summary>Hears from logind that the machine goes down, and holds it up until the pods have ended.</summary>
/// <remarks>
/// Without logind nothing is heard, and nothing is wrong. If it falls silent while the machine goes down, the pods go on ending; the node becomes ready again when logind
/// says so, or when it has been silent for longer than the machine could have taken.
/// </remarks>
/// <param name="bus">Address of the system's message bus.</param>
/// <param name="configuration">Directory of logind's configuration that is gone after a restart of the machine.</param>
/// <param name="shutdown">Ends the pods.</param>
/// <param name="time">Clock.</param>
/// <param name="logger">Receives what happens.</param>
internal sealed class ShutdownWatch(string bus, string configuration, NodeShutdown shutdown, TimeProvider time, ILogger<ShutdownWatch> logger)
{
    private const int ReloadChecks = 10;
    private static readonly TimeSpan s_reloadPause = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan s_retry = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_longestRetry = TimeSpan.FromSeconds(30);

    // The pods' end, while it is under way or done and not called off; used by the loop only.
    private (Task Task, CancellationTokenSource Stop)? _ending;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        if (shutdown.Total <= TimeSpan.Zero)
        {
            return;
        }

        var silentSince = time.GetTimestamp();
        var pauses = new Backoff(s_retry, s_longestRetry);
        string? told = null;
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                using var logind = await Logind.ConnectAsync(bus);
                told = null;
                pauses.Reset();
                try
                {
                    await FollowAsync(logind, cancellationToken);
                }
                finally
                {
                    silentSince = time.GetTimestamp();
                }
            }
            catch (Exception e) when (e is DBusExceptionBase or TimeoutException or IOException or UnauthorizedAccessException)
            {
                if (told != e.Message)
                {
                    logger.LogInformation("Failed to watch logind for shutdown events: {Error}", told = e.Message);
                }
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                break;
            }

            if (_ending is not null && time.GetElapsedTime(silentSince) > shutdown.Total)
            {
                await CallOffAsync();
            }

            await Task.Delay(_ending is null ? pauses.Next() : s_retry, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        if (_ending is { } left)
        {
            await left.Stop.CancelAsync();
            await left.Task;
        }
    }

    /// <summary>Does what logind says until it falls silent.</summary>
    private async Task FollowAsync(Logind logind, CancellationToken cancellationToken)
    {
        await AskForTimeAsync(logind, cancellationToken);
        SafeFileHandle? delay = null;
        try
        {
            var goesDown = await logind.IsPreparingAsync().WaitAsync(Logind.CallTimeout, cancellationToken);
            do
            {
                if (!goesDown)
                {
                    await CallOffAsync();
                    delay ??= await logind.DelayShutdownAsync().WaitAsync(Logind.CallTimeout, cancellationToken);
                }
                else if (_ending is null)
                {
                    var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
                    _ending = (EndAsync(delay, stop.Token), stop);
                    delay = null;
                }
            }
            while (await logind.Announcements.WaitToReadAsync(cancellationToken) && logind.Announcements.TryRead(out goesDown));
        }
        finally
        {
            delay?.Dispose();
        }
    }

    /// <summary>Ends the pods, then lets the machine go.</summary>
    private async Task EndAsync(SafeFileHandle? delay, CancellationToken cancellationToken)
    {
        using (delay)
        {
            try
            {
                await shutdown.BeginAsync(cancellationToken);
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                // Called off, or this process ends.
            }
        }
    }

    private async Task CallOffAsync()
    {
        if (_ending is { } ending)
        {
            await ending.Stop.CancelAsync();
            await ending.Task;
            ending.Stop.Dispose();
            _ending = null;
            shutdown.CallOff();
        }
    }

    /// <summary>logind grants five seconds by default, whatever one asks for.</summary>
    private async Task AskForTimeAsync(Logind logind, CancellationToken cancellationToken)
    {
        var granted = await logind.LongestDelayAsync().WaitAsync(Logind.CallTimeout, cancellationToken);
        shutdown.Granted = granted;
        if (granted >= shutdown.Total)
        {
            return;
        }

        try
        {
            await logind.SetLongestDelayAsync(shutdown.Total, configuration).WaitAsync(Logind.CallTimeout, cancellationToken);
            for (var i = 0; i < ReloadChecks && granted < shutdown.Total; i++)
            {
                await Task.Delay(s_reloadPause, time, cancellationToken);
                granted = await logind.LongestDelayAsync().WaitAsync(Logind.CallTimeout, cancellationToken);
            }
        }
        catch (Exception e) when (e is DBusErrorReplyException or TimeoutException or IOException or UnauthorizedAccessException)
        {
            logger.LogInformation("Failed to increase logind's inhibit delay: {Error}", e.Message);
        }

        shutdown.Granted = granted;
        if (granted < shutdown.Total)
        {
            logger.LogWarning("The shutdown grace period for pods is {Granted} instead of {Wanted}: set InhibitDelayMaxSec in logind.conf", granted, shutdown.Total);
        }
    }
}
