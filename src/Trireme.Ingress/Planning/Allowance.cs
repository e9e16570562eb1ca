namespace Trireme.Ingress.Planning;

/// <summary>How much of something the objects of one namespace may take in a plan. The oldest ask first.</summary>
internal sealed class Allowance(int limit, string what)
{
    private readonly Dictionary<string, long> _taken = [];
    private readonly HashSet<(string, string)> _paid = [];

    public string Exceeded => $"The objects of one namespace may have at most {limit} {what}";

    public bool TryTake(string @namespace, long count)
    {
        var taken = _taken.GetValueOrDefault(@namespace) + count;
        if (taken <= limit)
        {
            _taken[@namespace] = taken;
        }

        return taken <= limit;
    }

    /// <summary>Takes one, unless the namespace has this very thing already.</summary>
    public bool TryTake(string @namespace, string thing) => _paid.Contains((@namespace, thing)) || (TryTake(@namespace, 1) && _paid.Add((@namespace, thing)));
}
