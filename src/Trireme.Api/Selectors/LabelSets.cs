namespace Trireme.Api.Selectors;

/// <summary>The labels of objects, as typed models have them: null for none.</summary>
public static class LabelSets
{
    /// <summary>Whether both have the same keys with the same values. Allocates nothing.</summary>
    public static bool AreSame(Dictionary<string, string>? left, Dictionary<string, string>? right)
    {
        if (left is null || right is null || left.Count != right.Count)
        {
            return (left?.Count ?? 0) == (right?.Count ?? 0);
        }

        foreach (var (key, value) in left)
        {
            if (!right.TryGetValue(key, out var other) || other != value)
            {
                return false;
            }
        }

        return true;
    }
}
