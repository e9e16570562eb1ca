using System.Text.Json;
using Trireme.Api.Documents;

namespace Trireme.Api.Patch;

/// <summary>JSON merge patch, RFC 7386.</summary>
public static class MergePatch
{
    /// <summary>The value that <paramref name="patch"/> makes of <paramref name="target"/>; neither is changed.</summary>
    public static ApiNode Apply(ApiNode? target, ApiNode patch) =>
        patch is ApiObject changes ? Merge(target is ApiObject original ? original.Clone() : [], changes) : patch.DeepClone();

    /// <summary>Merges into <paramref name="target"/>, which the caller owns: a copy at each depth would be a copy of everything below, again and again.</summary>
    private static ApiObject Merge(ApiObject target, ApiObject changes)
    {
        target.RemoveAll(changes.IsNull);
        foreach (var (name, change) in changes)
        {
            if (change.Kind != JsonValueKind.Null)
            {
                target.Set(name, change is ApiObject inner ? Merge(target.GetObject(name) ?? [], inner) : change.DeepClone());
            }
        }

        return target;
    }
}
