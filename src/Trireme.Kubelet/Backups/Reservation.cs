namespace Trireme.Kubelet.Backups;

/// <summary>Gives something back when it is first disposed of.</summary>
internal sealed class Reservation(Action release) : IDisposable
{
    private Action? _release = release;

    public void Dispose() => Interlocked.Exchange(ref _release, null)?.Invoke();
}
