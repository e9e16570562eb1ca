using Microsoft.Extensions.Logging;

namespace Trireme.Cluster.Channels;

/// <summary>Logs the failures of a loop that retries: quietly during a failover, and as warnings if they last.</summary>
internal sealed class RetryLog(string work, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_firstWarning = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_warningInterval = TimeSpan.FromMinutes(10);

    private long? _failingSince;
    private int _warnings;

    public void Failed(Exception error)
    {
        _failingSince ??= time.GetTimestamp();
        var duration = time.GetElapsedTime(_failingSince.Value);
        if (duration < s_firstWarning + (_warnings * s_warningInterval))
        {
            logger.LogDebug("Failed to {Work}: {Error}", work, error.Message);
            return;
        }

        _warnings++;
        logger.LogWarning("Unable to {Work} for {Seconds:0} s: {Error}", work, duration.TotalSeconds, error.Message);
    }

    public void Succeeded()
    {
        if (_warnings > 0)
        {
            logger.LogInformation("Able to {Work} again", work);
        }

        (_failingSince, _warnings) = (null, 0);
    }
}
