using System.Text;
using System.Text.Json.Nodes;
using Trireme.Api.Models;
using Trireme.Client;

namespace Trireme.Volumes.Controllers;

/// <summary>Merge patches that apply only to the version of the object that was read.</summary>
internal static class ObjectPatches
{
    public static bool HasFinalizer(this IKubernetesObject target, string finalizer) =>
        target.Metadata.Finalizers?.Contains(finalizer) == true;

    public static async Task<T> SetFinalizerAsync<T>(
        this IApiClient client,
        T target,
        string finalizer,
        bool isSet,
        CancellationToken cancellationToken
    )
        where T : class, IKubernetesObject<T>
    {
        if (target.HasFinalizer(finalizer) == isSet)
        {
            return target;
        }

        var others = (target.Metadata.Finalizers ?? []).Where(name => name != finalizer);
        var names = (isSet ? others.Append(finalizer) : others).Select(JsonNode? (name) => JsonValue.Create(name));
        return await client.MergeAsync(
            target,
            "metadata",
            new JsonObject { ["finalizers"] = new JsonArray(names.ToArray()) },
            cancellationToken
        );
    }

    public static Task<T> AnnotateAsync<T>(
        this IApiClient client,
        T target,
        string key,
        string? value,
        CancellationToken cancellationToken
    )
        where T : class, IKubernetesObject<T> =>
        client.MergeAsync(
            target,
            "metadata",
            new JsonObject { ["annotations"] = new JsonObject { [key] = value } },
            cancellationToken
        );

    /// <summary>Merges fields into the section metadata, spec or status.</summary>
    public static Task<T> MergeAsync<T>(
        this IApiClient client,
        T target,
        string section,
        JsonObject fields,
        CancellationToken cancellationToken
    )
        where T : class, IKubernetesObject<T>
    {
        var body = new JsonObject { ["metadata"] = new JsonObject(), [section] = fields };
        body["metadata"]!["resourceVersion"] = target.Metadata.ResourceVersion;
        var patch = Patch.Merge(Encoding.UTF8.GetBytes(body.ToJsonString()));
        var subresource = section == "status" ? section : null;
        return client.PatchAsync<T>(
            target.Metadata.Namespace,
            target.Metadata.Name!,
            patch,
            subresource,
            cancellationToken
        );
    }
}
