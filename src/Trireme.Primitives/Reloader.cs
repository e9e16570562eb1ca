namespace Trireme.Primitives;

/// <summary>Follows files that may be replaced while they are in use: they are looked at when somebody asks for what they hold, at most once in an interval.</summary>
/// <remarks>Thread-safe, and nobody waits: while one caller looks, the others go on with what was there. The first load is the owner's, whose start a wrong file prevents.</remarks>
/// <param name="interval">From one look to the next, and from now to the first.</param>
/// <param name="time">Clock of the interval.</param>
/// <param name="reload">Looks, and takes up what has changed. Never called by two at once.</param>
/// <param name="failed">Told of a file that cannot be used (<see cref="ExpectedFailure"/>); any other exception is the caller's.</param>
public sealed class Reloader(TimeSpan interval, TimeProvider time, Action reload, Action<Exception> failed)
{
    private readonly Lock _lock = new();
    private long _lookedAt = time.GetTimestamp();

    /// <summary>Looks if the interval has passed.</summary>
    public void ReloadIfDue()
    {
        if (time.GetElapsedTime(Volatile.Read(ref _lookedAt)) < interval || !_lock.TryEnter())
        {
            return;
        }

        try
        {
            Volatile.Write(ref _lookedAt, time.GetTimestamp());
            reload();
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            failed(e);
        }
        finally
        {
            _lock.Exit();
        }
    }
}
