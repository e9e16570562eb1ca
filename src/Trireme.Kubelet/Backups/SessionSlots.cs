namespace Trireme.Kubelet.Backups;

/// <summary>Bounds the number of backup sessions that hold or wait for pods on this node.</summary>
internal sealed class SessionSlots
{
    public const int Limit = 64;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, int> _uses = [];

    /// <summary>The session has a slot until it has disposed of each result.</summary>
    /// <exception cref="TooManySessionsException">There is none.</exception>
    public Reservation Enter(string session)
    {
        lock (_lock)
        {
            if (_uses.Count >= Limit && !_uses.ContainsKey(session))
            {
                throw new TooManySessionsException();
            }

            _uses[session] = _uses.GetValueOrDefault(session) + 1;
        }

        return new(() => Leave(session));
    }

    private void Leave(string session)
    {
        lock (_lock)
        {
            if (--_uses[session] == 0)
            {
                _uses.Remove(session);
            }
        }
    }
}

internal sealed class TooManySessionsException()
    : IOException($"{SessionSlots.Limit} other backups are using the node");
