using Microsoft.Extensions.Logging;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Pki;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.Certificates;

/// <summary>Renews the machine's certificates when a third of their life is left, see <see cref="CertificateRenewal"/>. Components read the new files by themselves.</summary>
internal sealed class CertificateRotation(MachineDirectory directory, Func<MachineConfig> config, TimeProvider time, ILogger logger)
{
    // A certificate may last only minutes, or have been made while the clock was wrong.
    private static readonly TimeSpan s_interval = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan s_maxRetry = TimeSpan.FromHours(1);

    // A machine that was off for long may have little time left, and a cluster that does not answer yet will soon.
    private static readonly TimeSpan s_firstRetry = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan s_startRetry = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan s_clockInterval = TimeSpan.FromSeconds(2);

    private readonly ChangeGate _changes = new(s_maxRetry / 2, time);

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        // At once, and on a server before anything waits: components that start now must not start with certificates that ended while the machine was off.
        var retry = s_firstRetry;
        while (true)
        {
            var interval = s_interval;
            var isClockWrong = IsClockWrong();
            try
            {
                await RenewAsync(config(), cancellationToken);
                retry = s_firstRetry;
            }
            catch (Exception e) when ((e is OperationCanceledException && !cancellationToken.IsCancellationRequested) || ExpectedFailure.Is(e))
            {
                // An expired certificate is accepted only until the cluster has started.
                interval = PauseMarker.ShutdownIn(directory) is null ? BeforeExpiry(retry) : s_startRetry;
                retry = retry * 2 < s_maxRetry ? retry * 2 : s_maxRetry;
                logger.LogWarning("Certificate renewal failed, retrying in {Interval}: {Reason}", interval, e.Message);
            }

            await (isClockWrong ? WaitForClockAsync(interval, cancellationToken) : Polling.NextAsync(interval, time, cancellationToken));
        }
    }

    // Verifying every key and signature is costly. The date covers a clock that jumps.
    private async Task RenewAsync(MachineConfig current, CancellationToken cancellationToken)
    {
        var now = time.GetUtcNow();
        var entries = CertificateInventory.Read(directory, current, now).Entries;
        var paths = entries.Select(e => Path.Combine(directory.Pki, e.Name)).SelectMany(path => (string[])[path + ".crt", path + ".key"]);
        var files = entries.All(e => e.Begins <= now && now < e.Ends && !e.IsDue(now)) ? FileStamp.Of(paths) : null;
        var renewal = new CertificateRenewal(directory, current, time, logger);
        if (!_changes.IsUnchanged(files, renewal.Subjects, now.Date))
        {
            await renewal.RunAsync(cancellationToken);
            _changes.Settle();
        }
        else if (current.IsNode)
        {
            ComponentKubeconfigs.Write(directory, current);
        }
    }

    // Several attempts must fit in before the first certificate ends, because afterwards a worker needs a token.
    private TimeSpan BeforeExpiry(TimeSpan retry)
    {
        var now = time.GetUtcNow();
        var left = CertificateInventory.Read(directory, config(), now).LeavesEnd - now ?? TimeSpan.Zero;
        return left <= TimeSpan.Zero ? retry : TimeSpan.FromTicks(Math.Clamp(left.Ticks / 8, s_startRetry.Ticks, retry.Ticks));
    }

    private bool IsClockWrong() => ClockCheck.Problem(directory, time.GetUtcNow()) is not null;

    // Certificates that are due must not wait out the back-off once the clock is set.
    private async Task WaitForClockAsync(TimeSpan limit, CancellationToken cancellationToken)
    {
        var start = time.GetTimestamp();
        while (IsClockWrong() && time.GetElapsedTime(start) < limit)
        {
            await Task.Delay(s_clockInterval, time, cancellationToken);
        }
    }
}
