namespace Trireme.ApiServer.Admission;

/// <summary>Who is asked a second time, and no third: those that have wished it (<c>reinvocationPolicy: IfNeeded</c>), if the object has changed since their turn.</summary>
internal sealed class Reinvocation
{
    private readonly Dictionary<object, int> _seen = [];
    private int _changes;

    public bool HasChanged => _changes > 0;

    public bool IsSecondRound { get; set; }

    public bool IsDue(object mutator) => !IsSecondRound || _seen.GetValueOrDefault(mutator, _changes) < _changes;

    /// <param name="mutator">Whose turn it was.</param>
    /// <param name="wishesAgain">Its policy.</param>
    /// <param name="changed">Null when it was not asked.</param>
    public void Note(object mutator, bool wishesAgain, bool? changed)
    {
        _changes += changed == true ? 1 : 0;
        if (wishesAgain && changed is not null)
        {
            _seen[mutator] = _changes;
        }
    }
}
