using System.Net.NetworkInformation;

namespace Trireme.Cluster.Sides;

/// <summary>Notices that TCP connections of this machine fail to open. It sends nothing itself.</summary>
/// <remarks>A firewall that answers with resets leaves no other sign: nothing stalls, and peers seem alive.</remarks>
internal sealed class FailedConnects(TimeProvider time)
{
    private static readonly TimeSpan s_cacheTime = TimeSpan.FromSeconds(0.9);

    // An unready pod is enough to keep connections failing.
    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(3);

    private TimeSpan _interval;
    private long _readAt;
    private long _count;
    private bool _areRising;

    public bool AreRising()
    {
        if (time.GetElapsedTime(_readAt) >= _interval)
        {
            var previous = _count;
            Read(next: s_cacheTime);
            _areRising = _count != previous;
        }

        return _areRising;
    }

    /// <summary>Forgets the failures so far, including those of the probes that they caused, and pauses.</summary>
    public void Dismiss() => Read(next: s_pause);

    private void Read(TimeSpan next)
    {
        _count = IPGlobalProperties.GetIPGlobalProperties().GetTcpIPv4Statistics().FailedConnectionAttempts;
        (_readAt, _interval, _areRising) = (time.GetTimestamp(), next, false);
    }
}
