namespace Trireme.Ingress.Http1;

/// <summary>A request body on its way, which the backend may refuse before it has read it.</summary>
/// <remarks>
/// Such a backend answers 401 or 413 and closes the connection. .NET's client reads no answer until it has written the
/// whole body, so the rest of the body is discarded.
/// </remarks>
internal sealed class Upload(TimeProvider time)
{
    private static readonly AsyncLocal<Upload?> s_current = new();

    // As nginx's lingering_time. An endless upload must fail at some point.
    private static readonly TimeSpan s_longestDiscard = TimeSpan.FromSeconds(30);

    private long? _refusedAt;

    public static Upload? Current => s_current.Value;

    /// <summary>Whether the backend has sent anything since the request began.</summary>
    public bool IsAnswered { get; set; }

    /// <summary>Marks what the calling async method sends from here on.</summary>
    public static void Begin(TimeProvider time) => s_current.Value = new(time);

    /// <summary>Whether a write that the backend has reset counts as done.</summary>
    public bool MayDiscard() =>
        IsAnswered && time.GetElapsedTime(_refusedAt ??= time.GetTimestamp()) < s_longestDiscard;
}
