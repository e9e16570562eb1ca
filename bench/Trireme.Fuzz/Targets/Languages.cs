using System.Text;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Expressions;
using Trireme.Api.Schema;
using Trireme.Api.Selectors;
using Trireme.Api.Tables;
using Trireme.Cel;
using Trireme.Cel.Values;
using static Trireme.Fuzz.Engine.Target;

namespace Trireme.Fuzz.Targets;

/// <summary>The small languages within requests and objects. An input is one text.</summary>
internal static class Languages
{
    private static readonly Lazy<ApiObject> s_object = new(() => YamlDocuments.Parse("""
        metadata: {name: a, labels: {a: b, n: "5", x.io/y: ""}}
        spec: {n: 3, big: 9223372036854775807, real: 1.5, flag: true, none: null, text: "é😀 a,b", list: [3, 1, 2], texts: [b, a], mixed: [1, a, [2], {a: 1}, null]}
        status: {conditions: [{type: Ready, status: "True"}, {type: Done, n: 1}]}
        """).Root);

    public static void Labels(byte[] input)
    {
        if (LabelRequirements.TryParse(Encoding.UTF8.GetString(input), out var selector, out _))
        {
            var labels = s_object.Value.Find("metadata", "labels") as ApiObject;
            Demand(LabelRequirements.TryParse(selector.ToString(), out var again, out _) && again.Matches(labels) == selector.Matches(labels), "a selector that was written selects the same");
        }
    }

    public static void Fields(byte[] input)
    {
        if (FieldRequirements.TryParse(Encoding.UTF8.GetString(input), out var selector, out _) && selector.TryBind(BuiltInResources.Get("v1", "Pod"), out var bound, out _))
        {
            Demand(FieldRequirements.TryParse(bound.ToString(), out var again, out _) && again.MetadataName == bound.MetadataName, "a selector that was written selects the same");
        }
    }

    public static void Shards(byte[] input)
    {
        if (ShardSelector.TryParse(Encoding.UTF8.GetString(input), out var selector, out _))
        {
            Demand(ShardSelector.TryParse(selector.ToString(), out var again, out _) && again.ToString() == selector.ToString(), "a selector that was written selects the same");
        }
    }

    public static void Quantities(byte[] input)
    {
        var text = Encoding.UTF8.GetString(input);
        if (!Quantity.TryParse(text, out var value))
        {
            Quantity.ComplaintAbout(text);
            return;
        }

        var quantity = new Quantity(text);
        Demand(quantity.Canonical().Value == value, "the canonical form has the same value");
        _ = ((quantity + quantity).LongValue, (-quantity - quantity).LongValue);
    }

    public static void Path(byte[] input)
    {
        if (JsonPath.TryParse(Encoding.UTF8.GetString(input), out var path))
        {
            Demand(path.First(s_object.Value) == path.Find(s_object.Value).FirstOrDefault(), "the first value is the first of all");
        }
    }

    /// <summary>As an expression of a mutating policy, which has the most names. Rules over typed objects are part of the target <c>schema</c>.</summary>
    public static void Cel(byte[] input)
    {
        var program = new AdmissionEnvironment(hasParameters: true, mutates: true).Compile(Encoding.UTF8.GetString(input));
        Demand(program.EstimatedCost >= 0, "an estimate of cost is a number");
        if (program.Error is not null || program.Uses("authorizer") || program.Uses("authorizer.requestResource"))
        {
            return;
        }

        var shown = DocumentShape.Untyped.Read(s_object.Value);
        var value = program.Evaluate(new CostBudget(KubernetesLibrary.Budget), shown, default, shown, shown, shown, shown);
        _ = (program.Type.ToString(), value.ToString());
        try
        {
            DocumentShape.ToNode(value).ToUtf8();
        }
        catch (CelException)
        {
            // Not every value has a form in JSON.
        }
    }
}
