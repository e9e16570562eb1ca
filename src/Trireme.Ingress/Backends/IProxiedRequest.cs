namespace Trireme.Ingress.Backends;

/// <summary>What one try says about its replica.</summary>
internal enum Outcome
{
    /// <summary>Nothing, as when the client's upload broke off.</summary>
    Unknown,
    Served,
    Error,
    Timeout,

    /// <summary>The client left or a deadline passed. It is a timeout if the replica had time to answer.</summary>
    Abandoned,
}

/// <summary>A request, as outlier detection sees it. It is read from another thread while a try is open.</summary>
internal interface IProxiedRequest
{
    /// <summary>See <see cref="RequestKind"/>.</summary>
    int Kind { get; }

    /// <summary>Whether the client chose the replica, with a session cookie.</summary>
    bool IsPinned { get; }

    /// <summary>Tells the clients of pinned requests apart: a hash of their address, affinity cookie and user agent.</summary>
    int Session { get; }

    int Tries { get; }

    /// <summary>Whether the replica may be waiting for the client.</summary>
    bool IsUploading { get; }

    /// <summary>Whether a response has begun that may take any time.</summary>
    bool IsStreaming { get; }
}
