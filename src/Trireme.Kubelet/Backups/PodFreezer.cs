using System.Text;
using Trireme.Component.Checkpoints;
using Trireme.Component.Resources;
using Trireme.Kubelet.Cgroups;

namespace Trireme.Kubelet.Backups;

/// <summary>Stops all processes of some pods for a moment, through their cgroups. Each session has one freeze.</summary>
/// <remarks>A timer thaws them whatever the backup does, and a note lets the next kubelet do so if this one dies.</remarks>
internal sealed class PodFreezer
{
    // One for all sessions, which is what release 0.4.0 reads after a rollback.
    private const string Note = "frozen-pods";

    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(5);

    private readonly Lock _lock = new();
    private readonly Dictionary<string, Freeze> _freezes = [];

    // Apart from the other lock, so that a slow disk delays no thaw.
    private readonly Lock _noteLock = new();
    private readonly HashSet<Freeze> _noted = [];
    private readonly Cgroup _root;
    private readonly CheckpointStore _store;
    private readonly TimeProvider _time;

    public PodFreezer(Cgroup root, CheckpointStore store, TimeProvider time)
    {
        (_root, _store, _time) = (root, store, time);
        Unfreeze(store.Load(Note) is { } note ? Encoding.UTF8.GetString(note).Split('\n') : []);
        DeleteNote();
    }

    public bool IsFreezing
    {
        get
        {
            lock (_lock)
            {
                return _freezes.Count > 0;
            }
        }
    }

    /// <summary>Returns once all processes have stopped. After a failure, none is frozen.</summary>
    /// <param name="session">Its earlier freeze ends.</param>
    /// <param name="cgroups">The pods' cgroups, which no other session may have frozen.</param>
    /// <param name="limit">They continue after this time at the latest.</param>
    /// <param name="thawed">Called when they continue.</param>
    /// <param name="cancellationToken">Stops waiting.</param>
    /// <exception cref="IOException">They did not stop in time, or this node has no freezer.</exception>
    public async Task FreezeAsync(
        string session,
        string[] cgroups,
        TimeSpan limit,
        Action thawed,
        CancellationToken cancellationToken
    )
    {
        var freeze = new Freeze(session, cgroups, thawed);
        try
        {
            Thaw(session);
            AddToNote(freeze);
            Start(freeze, limit);
            while (!Array.TrueForAll(cgroups, HasStopped))
            {
                if (Find(session) != freeze)
                {
                    throw new IOException("a process did not stop in time");
                }

                await Task.Delay(s_pollInterval, _time, cancellationToken);
            }
        }
        catch
        {
            End(freeze);
            throw;
        }
    }

    /// <summary>Returns whether the session's pods were frozen until now.</summary>
    public bool Thaw(string session) => Find(session) is { } freeze && End(freeze);

    public void ThawAll()
    {
        List<Freeze> freezes;
        lock (_lock)
        {
            freezes = [.. _freezes.Values];
        }

        freezes.ForEach(freeze => End(freeze));
    }

    private Freeze? Find(string session)
    {
        lock (_lock)
        {
            return _freezes.GetValueOrDefault(session);
        }
    }

    private void Start(Freeze freeze, TimeSpan limit)
    {
        lock (_lock)
        {
            if (!_freezes.TryAdd(freeze.Session, freeze))
            {
                throw new IOException("the backup is already freezing pods on this node");
            }

            freeze.Timer = _time.CreateTimer(_ => End(freeze), null, limit, Timeout.InfiniteTimeSpan);
            Array.ForEach(freeze.Cgroups, cgroup => Named(cgroup).SetFrozen(true));
        }
    }

    private bool End(Freeze freeze)
    {
        var wasFrozen = false;
        lock (_lock)
        {
            // Otherwise it has ended, and the pods may be frozen for another session by now.
            if (Find(freeze.Session) == freeze)
            {
                wasFrozen = Array.TrueForAll(freeze.Cgroups, HasStopped);
                freeze.Timer?.Dispose();
                Unfreeze(freeze.Cgroups);
                _freezes.Remove(freeze.Session);
            }
        }

        if (RemoveFromNote(freeze))
        {
            freeze.Thawed();
        }

        return wasFrozen;
    }

    private void AddToNote(Freeze freeze)
    {
        lock (_noteLock)
        {
            _noted.Add(freeze);
            _store.Save(Note, Encoding.UTF8.GetBytes(string.Join('\n', _noted.SelectMany(one => one.Cgroups))));
        }
    }

    // While other freezes last, the note also keeps naming this one's pods. Thawing them again does no harm.
    private bool RemoveFromNote(Freeze freeze)
    {
        lock (_noteLock)
        {
            var wasNoted = _noted.Remove(freeze);
            if (_noted.Count == 0)
            {
                DeleteNote();
            }

            return wasNoted;
        }
    }

    private void DeleteNote()
    {
        try
        {
            _store.Delete(Note);
        }
        catch (IOException)
        {
            // The next kubelet thaws them once more.
        }
    }

    private void Unfreeze(string[] cgroups) => Array.ForEach(cgroups, cgroup => Named(cgroup).TrySetFrozen(false));

    private Cgroup Named(string cgroup) => _root with { Name = _root.Name + cgroup };

    private bool HasStopped(string cgroup) => Named(cgroup).IsFrozen();

    private sealed class Freeze(string session, string[] cgroups, Action thawed)
    {
        public string Session => session;

        public string[] Cgroups => cgroups;

        public Action Thawed => thawed;

        public ITimer? Timer { get; set; }
    }
}
