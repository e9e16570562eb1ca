using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.Processes;

/// <summary>How long to wait before a component that ended is started again.</summary>
internal sealed class RestartBackoff
{
    /// <summary>Short, because most deaths are single and every moment without the component counts.</summary>
    public static readonly TimeSpan Initial = TimeSpan.FromMilliseconds(100);

    public static readonly TimeSpan Maximum = TimeSpan.FromSeconds(10);

    /// <summary>A component that ran this long counts as healthy: its next death is treated as the first.</summary>
    public static readonly TimeSpan ResetAfter = TimeSpan.FromSeconds(30);

    private readonly Backoff _pauses = new(Initial, Maximum);

    /// <summary>The delay after a run that lasted <paramref name="ran"/>.</summary>
    public TimeSpan Next(TimeSpan ran)
    {
        if (ran >= ResetAfter)
        {
            _pauses.Reset();
        }

        return _pauses.Next();
    }

    public void Reset() => _pauses.Reset();
}
