using Trireme.Api.Apply;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.ApiServer.CustomResources;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Registry.Strategies;

/// <summary>
/// Definitions of custom resources: names are accepted when no other definition has them, and the resource is then established at once.
/// </summary>
/// <remarks>A server that has not yet heard of a definition reads consistently before it answers that a resource is unknown.</remarks>
internal sealed class CustomResourceDefinitionStrategy(IResourceReader reader, TimeProvider time) : ResourceStrategy
{
    private const string Server = "kube-apiserver";

    /// <inheritdoc/>
    public override void PrepareForCreate(WriteRequest request, ApiDocument obj)
    {
        var status = Establish(obj, []);
        obj["status"] = status;

        // Names and conditions are the server's word, not the client's.
        var unnamed = new ApiObject { ["conditions"] = ApiScalar.Null, ["acceptedNames"] = new ApiObject { ["plural"] = "", ["kind"] = "" }, ["storedVersions"] = status["storedVersions"] };
        ServerSideApply.TrackUpdate(With(unnamed), With(status), request.Resource.Definition, Server, "status", time.GetUtcNow());

        ApiDocument With(ApiObject part) => new(new ApiObject { ["metadata"] = obj["metadata"], ["status"] = part });
    }

    /// <summary>Kubernetes accepts the names in a write of its own, a moment later: the answer to a creation has the owners that the client has brought about.</summary>
    public override ApiDocument AsCreated(ApiDocument obj)
    {
        var created = obj.Clone();
        created.Metadata.ManagedFields?.RemoveAll(entry => (entry["manager"]?.AsString(), entry["subresource"]?.AsString()) is (Server, "status"));
        return created;
    }

    public override bool BlocksDeletion(ApiDocument obj) => !obj.Metadata.IsTerminating || base.BlocksDeletion(obj);

    public override void DeletionStarted(ApiDocument obj)
    {
        const string Soon = "CustomResourceDefinition marked for deletion; CustomResource deletion will begin soon";
        var metadata = obj.Metadata;
        (metadata.DeletionGracePeriodSeconds, metadata.Generation) = (null, metadata.Generation - 1);
        metadata.Finalizers = [.. metadata.Finalizers.Union([CustomResourceDefinitions.CleanupFinalizer])];
        SetCondition(obj.Root.GetOrAddObject("status").GetOrAddArray("conditions"), "Terminating", true, "InstanceDeletionPending", Soon);
    }

    /// <inheritdoc/>
    public override void PrepareForUpdate(WriteRequest request, ApiDocument obj, ApiDocument old) =>
        obj["status"] = Establish(obj, old.Status?.Clone() ?? new ApiObject());

    private ApiObject Establish(ApiDocument obj, ApiObject status)
    {
        var spec = obj.Spec ?? new ApiObject();
        var conflict = FindConflict(obj, spec);
        var conditions = status.GetOrAddArray("conditions");
        SetCondition(
            conditions,
            "NamesAccepted",
            conflict is null,
            conflict is null ? "NoConflicts" : "KindConflict",
            conflict is null ? "no conflicts found" : $"\"{conflict}\" is already in use");
        if (conflict is null)
        {
            SetCondition(conditions, "Established", true, "InitialNamesAccepted", "the initial names have been accepted");
            status["acceptedNames"] = spec["names"]?.DeepClone();
        }
        else if (!conditions.Objects.Any(c => c.GetString("type") == "Established"))
        {
            SetCondition(conditions, "Established", false, "NotAccepted", "not all names are accepted");
            status["acceptedNames"] ??= ApiNode.Parse("""{"plural":"","kind":""}""");
        }

        var storage = CustomResourceDefinitions.StorageVersion(spec);
        if (storage.Length > 0 && status.GetOrAddArray("storedVersions") is var stored && !stored.Strings.Contains(storage))
        {
            stored.Add(storage);
        }

        return status;
    }

    /// <summary>A name that another definition of the group has accepted already.</summary>
    private string? FindConflict(ApiDocument obj, ApiObject spec)
    {
        var mine = Names(spec).ToHashSet(StringComparer.Ordinal);
        foreach (var other in reader.List(CustomResourceDefinitions.Group, CustomResourceDefinitions.Plural))
        {
            if (other.Name == obj.Metadata.Name)
            {
                continue;
            }

            var definition = ApiDocument.Parse(other.Json.Span);
            if (definition.Spec is { } theirs && theirs.GetString("group") == spec.GetString("group")
                && Names(theirs).FirstOrDefault(mine.Contains) is { } taken)
            {
                return taken;
            }
        }

        return null;
    }

    private static IEnumerable<string> Names(ApiObject spec)
    {
        var names = spec.GetObject("names") ?? new ApiObject();
        return ((string?[])[names.GetString("plural"), names.GetString("singular"), names.GetString("kind"), names.GetString("listKind")])
            .Concat(names.GetArray("shortNames")?.Strings ?? [])
            .OfType<string>()
            .Where(n => n.Length > 0);
    }

    private void SetCondition(ApiArray conditions, string type, bool holds, string reason, string message)
    {
        var condition = conditions.Objects.FirstOrDefault(c => c.GetString("type") == type);
        if (condition is null)
        {
            conditions.Add(condition = new ApiObject());
            condition.Set("type", type);
        }

        var status = holds ? "True" : "False";
        if (condition.GetString("status") != status)
        {
            condition.Set("lastTransitionTime", KubernetesTime.Format(time.GetUtcNow()));
        }

        condition.Set("status", status);
        condition.Set("reason", reason);
        condition.Set("message", message);
    }
}
