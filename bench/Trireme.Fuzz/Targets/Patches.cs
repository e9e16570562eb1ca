using Trireme.Api.Apply;
using Trireme.Api.Documents;
using Trireme.Api.Patch;
using Trireme.Api.Schema;
using static Trireme.Fuzz.Engine.Target;

namespace Trireme.Fuzz.Targets;

/// <summary>An input is an object, and what is to change it.</summary>
internal static class Patches
{
    public static void Json(byte[] input)
    {
        if (Objects.Parts(input) is [var target, var patch])
        {
            var before = target.DeepClone();
            _ = JsonPatch.TryApply(target, patch, out _, out _);
            Demand(ApiNode.DeepEquals(before, target), "a patch leaves its target alone");
        }
    }

    public static void Merge(byte[] input)
    {
        if (Objects.Parts(input) is [var target, var patch])
        {
            var before = target.DeepClone();
            var result = MergePatch.Apply(target, patch);
            Demand(ApiNode.DeepEquals(result, MergePatch.Apply(result, patch)), "a merge patch changes nothing the second time");
            Demand(ApiNode.DeepEquals(before, target), "a patch leaves its target alone");
        }
    }

    public static void Strategic(byte[] input)
    {
        if (Objects.Parts(input) is [var first, ApiObject patch] && Objects.KindOf(first) is { } resource && Objects.Taken(first, resource) is { } live)
        {
            var before = live.Clone();
            if (StrategicMergePatch.TryApply(live.Root, patch, resource.Schema.Root, out var result, out _) && Objects.Taken(result, resource) is null)
            {
                PatchedText.OfStrategic(patch);
            }

            Demand(ApiDocument.DeepEquals(before, live), "a patch leaves its target alone");
        }
    }

    public static void Apply(byte[] input)
    {
        if (Objects.Parts(input) is [var first, ..] parts && Objects.KindOf(first) is { } resource && Objects.Taken(first, resource) is { } live)
        {
            ApplyAll(live, parts.Objects.Skip(1), resource);
        }
    }

    /// <summary>Creates an object, with the owners that it names itself; two managers then take turns at applying, the second by force.</summary>
    public static void ApplyAll(ApiDocument live, IEnumerable<ApiObject> configurations, ResourceDefinition resource)
    {
        ServerSideApply.TrackCreate(live, resource, "creator", default);
        foreach (var (index, configuration) in configurations.Take(3).Index())
        {
            var applied = new ApiDocument(configuration) { ApiVersion = resource.ApiVersion, Kind = resource.Kind };
            var result = ServerSideApply.Apply(live, applied.Clone(), resource, index % 2 == 0 ? "a" : "b", force: index % 2 == 1, subresource: null, default);
            result.Error?.ToUtf8();
            if (Objects.Taken(result.Object?.Root, resource) is { } next)
            {
                ServerSideApply.KeepTimes(live, next);
                live = next;
            }
            else if (Objects.Taken(configuration, resource) is { } replacement)
            {
                ServerSideApply.TrackUpdate(live, replacement, resource, "updater", subresource: null, default);
                live = replacement;
            }
        }
    }
}
