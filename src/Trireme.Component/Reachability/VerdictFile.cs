namespace Trireme.Component.Reachability;

/// <summary>Reads the verdicts that the proxy shares with its node's DNS servers and ingress. Thread-safe.</summary>
/// <remarks>The file exists only while a node is avoided. It expires unless the proxy keeps rewriting it.</remarks>
public sealed class VerdictFile(string path, TimeProvider time)
{
    /// <summary>In the directory that the DNS replicas mount.</summary>
    public const string DefaultPath = "/run/trireme-dns/verdicts";

    private static readonly TimeSpan s_cacheTime = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_expiry = TimeSpan.FromSeconds(10);

    private volatile AddressVerdicts _current = AddressVerdicts.None;
    private long _readAt;

    /// <summary>Empty if the file is missing, unreadable or expired.</summary>
    public AddressVerdicts Current
    {
        get
        {
            var readAt = Volatile.Read(ref _readAt);
            var isDue = time.GetElapsedTime(readAt) >= s_cacheTime;
            if (isDue && Interlocked.CompareExchange(ref _readAt, time.GetTimestamp(), readAt) == readAt)
            {
                _current = ReadText() is { } text ? AddressVerdicts.Parse(text) : AddressVerdicts.None;
            }

            return _current;
        }
    }

    /// <summary>Null if the file is missing, unreadable or expired.</summary>
    internal string? ReadText()
    {
        try
        {
            var file = new FileInfo(path);
            var isFresh = file.Exists && (time.GetUtcNow().UtcDateTime - file.LastWriteTimeUtc).Duration() < s_expiry;
            return isFresh ? File.ReadAllText(path) : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
