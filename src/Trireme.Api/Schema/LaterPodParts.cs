using Trireme.Api.Documents;

namespace Trireme.Api.Schema;

/// <summary>What an earlier version drops from the spec of a pod, where that is more or less than one field.</summary>
internal static class LaterPodParts
{
    private static readonly string[] s_containerLists = ["containers", "initContainers", "ephemeralContainers"];

    public static void Drop(ApiObject spec, EmulatedVersion version)
    {
        var images = version.Lacks("ImageVolume") ? Remove(spec, "volumes", volume => volume["image"] is not null).ConvertAll(volume => volume.GetString("name")) : [];
        foreach (var list in s_containerLists)
        {
            foreach (var container in spec.GetArray(list)?.Objects ?? [])
            {
                Remove(container, "volumeMounts", mount => images.Contains(mount.GetString("name")));

                // Sidecars are older.
                if (version.Lacks("ContainerRestartRules") && (list, container.GetString("restartPolicy")) is not ("initContainers", "Always"))
                {
                    container.Remove("restartPolicy");
                }
            }
        }
    }

    /// <summary>Takes items out of a list, and with the last one the list.</summary>
    private static List<ApiObject> Remove(ApiObject owner, string list, Func<ApiObject, bool> isLater)
    {
        var items = owner.GetArray(list);
        List<ApiObject> later = [.. items?.Objects.Where(isLater) ?? []];
        items?.RemoveAll(item => item is ApiObject one && isLater(one));
        if (items is { Count: 0 })
        {
            owner.Remove(list);
        }

        return later;
    }
}
