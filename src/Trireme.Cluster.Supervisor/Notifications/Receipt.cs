using Trireme.Primitives;

namespace Trireme.Cluster.Notifications;

/// <summary>The result of one attempt to notify.</summary>
public sealed record Receipt
{
    private const int MaxLength = 300;

    private Receipt(bool isAccepted, string detail)
    {
        var line = SecretPatterns.Truncate(detail, MaxLength).ReplaceLineEndings(" ").Trim();
        (IsAccepted, Detail) = (isAccepted, TerminalText.Escape(SecretPatterns.RedactCredentials(line)));
    }

    public bool IsAccepted { get; }

    /// <summary>The start of the receiver's reply, or why there was none. One line without credentials.</summary>
    public string Detail { get; }

    internal static Receipt Accepted(string reply) => new(true, reply);

    internal static Receipt Refused(string reason) => new(false, reason);
}

/// <summary>The transport to one receiver.</summary>
internal interface IChannel
{
    TimeSpan Timeout { get; }

    Task<Receipt> SendAsync(Delivery delivery, CancellationToken cancellationToken);
}
