using Trireme.Api.Conversion;
using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.Validation;

/// <summary>Events. Those written through events.k8s.io are held to more; fields are named as the core group has them.</summary>
internal static class EventValidation
{
    public static void Validate(Place root)
    {
        var core = AsCore(root);
        var (own, theirs, isTimed) = (core["metadata"]["namespace"].Text, core["involvedObject"]["namespace"], core["eventTime"].IsSet);
        theirs.InvalidIf(theirs.IsEmpty ? own != "default" && !(isTimed && own == "kube-system") : !isTimed && theirs.Text != own, "does not match event.namespace");
        if (isTimed)
        {
            Reporter(root).Require();
            Reporter(root).Check(NameRules.QualifiedName);
            core.RequireAll("reportingInstance", "action", "reason");
            foreach (var (field, most) in new[] { ("reportingInstance", 128), ("action", 128), ("reason", 128), ("message", 1024) })
            {
                core[field].With("").InvalidIf(core[field].Text.Length > most, $"can have at most {most} characters");
            }
        }
    }

    public static void Create(Place root)
    {
        if (IsStrict(root) && AsCore(root) is var core)
        {
            Series(core);
            core["eventTime"].Require();
            core["type"].With("").InvalidIf(core["type"].Text is not ("Normal" or "Warning"), "has invalid value: " + core["type"].Text);
            core.Each(["firstTimestamp", "lastTimestamp", "count", "source"], field => field.With("").InvalidIf(field.Value is not ApiObject { Count: 0 }, "needs to be unset"));
        }
    }

    public static void Update(Place root, Place old)
    {
        if (IsStrict(root))
        {
            Series(root);
            root.Keep(old, "reportingController");
            AsCore(root).Keep(
                AsCore(old), "involvedObject", "reason", "message", "source", "firstTimestamp", "lastTimestamp", "count", "type", "eventTime", "action", "related", "reportingInstance");
        }
    }

    private static bool IsStrict(Place root) => root["apiVersion"].Text != "v1";

    private static Place Reporter(Place root) => root[IsStrict(root) ? "reportingController" : "reportingComponent"];

    private static void Series(Place root)
    {
        if (root["series"] is { IsSet: true } series)
        {
            series["count"].With("").InvalidIf((series["count"].Number ?? 0) < 2, "should be at least 2");
            series["lastObservedTime"].Require();
        }
    }

    private static Place AsCore(Place root)
    {
        if (!IsStrict(root))
        {
            return root;
        }

        var copy = root.Value!.AsObject()!.Clone();
        EventConversion.ToCore(copy);
        return new(copy, root.Path, SchemaCatalog.Find("core.v1.Event"), root.Errors, root.Version);
    }
}
