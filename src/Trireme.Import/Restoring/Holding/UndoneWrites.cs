using Trireme.Api.Documents;
using Trireme.Import.Reading;

namespace Trireme.Import.Restoring.Holding;

/// <summary>Finds the restored objects that something has changed again, such as a deployment tool that is not known.</summary>
internal static class UndoneWrites
{
    /// <summary>Fails each of them, and returns whether there is any.</summary>
    public static async Task<bool> FailAsync(
        ApiReader reader,
        IEnumerable<ImportItem> items,
        CancellationToken cancellationToken
    )
    {
        var found = false;
        foreach (var item in items.Where(IsWatched))
        {
            if (await reader.FindAsync(item.Path, cancellationToken) is { } live && IsUndone(item, live))
            {
                var author = live
                    .Metadata.Node.Objects("managedFields")
                    .Where(entry => entry.Text("subresource").Length == 0)
                    .OrderBy(entry => entry.Text("time"), StringComparer.Ordinal)
                    .LastOrDefault()
                    .Text("manager");
                item.Decide(
                    ImportAction.Fail,
                    $"Something has changed it again (its last field manager is \"{author}\"). Pause that, and run this again"
                );
                found = true;
            }
        }

        return found;
    }

    private static bool HasTemplate(ImportItem item) => item is { PodSpec: not null, Kind: not ("Pod" or "Job") };

    private static bool IsWatched(ImportItem item) =>
        item is { Stored: not null, Action: not (ImportAction.Keep or ImportAction.Fail), IsClaim: false }
        && (HasTemplate(item) || item.Former is not null);

    private static bool IsUndone(ImportItem item, ApiDocument live)
    {
        if (!Behavior.Differs(item, live, item.Stored!))
        {
            return false;
        }

        // An operator derives what it owns from its restored resource, and may do so in a new way.
        var isOwned = LiveWorkload.ControllerOf(item.Source) is not null;
        var isAsBefore = item.Former is { } former && !Behavior.Differs(item, live, former);
        return HasTemplate(item) ? !isOwned || isAsBefore : !isOwned && isAsBefore;
    }
}
