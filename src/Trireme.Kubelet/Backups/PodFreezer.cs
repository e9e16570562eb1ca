using System.Text;
using Trireme.Component.Checkpoints;
using Trireme.Component.Resources;
using Trireme.Kubelet.Cgroups;

namespace Trireme.Kubelet.Backups;

/// <summary>Stops all processes of some pods for a moment, through their cgroups.</summary>
/// <remarks>A timer thaws them whatever the backup does, and a note lets the next kubelet do so if this one dies.</remarks>
internal sealed class PodFreezer
{
    private const string Note = "frozen-pods";

    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(5);

    private readonly Lock _lock = new();
    private readonly Cgroup _root;
    private readonly CheckpointStore _store;
    private readonly TimeProvider _time;
    private string[] _frozen;
    private ITimer? _timer;

    public PodFreezer(Cgroup root, CheckpointStore store, TimeProvider time)
    {
        (_root, _store, _time) = (root, store, time);
        _frozen = store.Load(Note) is { } note ? Encoding.UTF8.GetString(note).Split('\n') : [];
        Thaw();
    }

    public bool IsFreezing => _timer is not null;

    /// <summary>Returns once all processes have stopped.</summary>
    /// <param name="cgroups">The pods' cgroups.</param>
    /// <param name="limit">They continue after this time at the latest.</param>
    /// <param name="cancellationToken">Stops waiting.</param>
    /// <exception cref="IOException">They did not stop in time, or this node has no freezer.</exception>
    public async Task FreezeAsync(string[] cgroups, TimeSpan limit, CancellationToken cancellationToken)
    {
        Thaw();
        _store.Save(Note, Encoding.UTF8.GetBytes(string.Join('\n', cgroups)));
        lock (_lock)
        {
            _frozen = cgroups;
            _timer = _time.CreateTimer(_ => Thaw(), null, limit, Timeout.InfiniteTimeSpan);
            Array.ForEach(cgroups, cgroup => Named(cgroup).SetFrozen(true));
        }

        while (!Array.TrueForAll(cgroups, HasStopped))
        {
            if (!IsFreezing)
            {
                throw new IOException("a process did not stop in time");
            }

            await Task.Delay(s_pollInterval, _time, cancellationToken);
        }
    }

    /// <summary>Returns whether the pods were frozen until now.</summary>
    public bool Thaw()
    {
        lock (_lock)
        {
            var wasFrozen = _timer is not null && Array.TrueForAll(_frozen, HasStopped);
            _timer?.Dispose();
            Array.ForEach(_frozen, cgroup => Named(cgroup).TrySetFrozen(false));
            (_timer, _frozen) = (null, []);
            try
            {
                _store.Delete(Note);
            }
            catch (IOException)
            {
                // The next kubelet thaws them once more.
            }

            return wasFrozen;
        }
    }

    private Cgroup Named(string cgroup) => _root with { Name = _root.Name + cgroup };

    private bool HasStopped(string cgroup) => Named(cgroup).IsFrozen();
}
