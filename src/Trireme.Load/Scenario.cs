using Trireme.Api.Documents;
using Trireme.Primitives;
using static Trireme.Api.Documents.FileFields;

namespace Trireme.Load;

/// <summary>One thing that is done to a cluster, and measured by itself.</summary>
/// <param name="Name">As in a file.</param>
public abstract record LoadStep(string Name)
{
    /// <summary>Only the nodes' heartbeats and the probes.</summary>
    public sealed record Idle(TimeSpan For) : LoadStep("idle");

    /// <summary>Makes Deployments until so many more pods run.</summary>
    /// <param name="Pods">How many; null to go by the nodes.</param>
    /// <param name="PodsPerNode">How many for each node.</param>
    /// <param name="Replicas">Of each Deployment.</param>
    /// <param name="HasServices">Whether each gets a Service.</param>
    /// <param name="Rate">Pods a second; null for as many as the cluster starts.</param>
    public sealed record Deploy(int? Pods, int PodsPerNode, int Replicas, bool HasServices, int? Rate) : LoadStep("deploy");

    /// <summary>Deletes so many pods a second, which their ReplicaSets replace.</summary>
    public sealed record Churn(int Rate, TimeSpan For) : LoadStep("churn");

    /// <summary>Changes the template of a share of the Deployments, so many pods a second at most.</summary>
    public sealed record Rollout(int Percent, int? Rate) : LoadStep("rollout");

    /// <summary>Switches a share of the nodes off until they count as lost and for a time after that, and on again.</summary>
    public sealed record FailNodes(int Percent, TimeSpan For) : LoadStep("fail-nodes");

    /// <summary>Removes the namespaces with all that the run has made.</summary>
    public sealed record Delete() : LoadStep("delete");
}

/// <summary>What <c>trireme load</c> does; docs/guides/scale.md has the fields of the file.</summary>
public sealed record Scenario(string Name, IReadOnlyList<LoadStep> Steps)
{
    private const int MaxPods = 10_000_000;

    /// <summary>One of each step, with its defaults.</summary>
    /// <param name="churn">How long that goes on; null for its default.</param>
    public static Scenario Standard(TimeSpan? churn)
    {
        var steps = Parse("standard", "steps: [deploy, idle, churn, rollout, fail-nodes]").Steps;
        return new("standard", [.. steps.Select(step => step is LoadStep.Churn usual ? usual with { For = churn ?? usual.For } : step)]);
    }

    /// <summary>Reads YAML or JSON.</summary>
    /// <exception cref="ConfigurationException">It is no scenario; the message names the field.</exception>
    public static Scenario Parse(string name, string text) => ReadDocument(text, name, root =>
    {
        var file = Fields(root, "a scenario", "steps");
        List<LoadStep> steps = [.. List(file, "steps").Select(StepOf)];
        var early = steps.TakeWhile(s => s is not LoadStep.Deploy).FirstOrDefault(s => s is LoadStep.Churn or LoadStep.Rollout);
        return steps.Count == 0 ? throw new FormatException("steps: Required value")
            : early is not null ? throw new FormatException($"{early.Name} requires an earlier deploy step")
            : new Scenario(name, steps);
    });

    private static LoadStep StepOf(ApiNode item)
    {
        var (name, body) = item switch
        {
            ApiObject { Names: [var only] } entry => (only, entry.IsNull(only) ? null : entry[only]),
            _ => (item.AsString() ?? throw Invalid("steps", item, "a step is a name, or one name with its fields"), null),
        };
        var fields = Fields(body ?? new ApiObject(), name, name switch
        {
            "idle" => ["for"],
            "deploy" => ["pods", "podsPerNode", "replicas", "services", "rate"],
            "churn" => ["rate", "for"],
            "rollout" => ["percent", "rate"],
            "fail-nodes" => ["percent", "for"],
            _ => throw new FormatException($"steps: Unsupported value: \"{name}\": supported values: deploy, idle, churn, rollout, fail-nodes"),
        });
        return name switch
        {
            "idle" => new LoadStep.Idle(Duration(fields, "for") ?? TimeSpan.FromSeconds(20)),
            "deploy" when fields.ContainsKey("pods") && fields.ContainsKey("podsPerNode") => throw ErrorAt(fields, "pods", "deploy takes pods or podsPerNode, not both"),
            "deploy" => new LoadStep.Deploy(
                Count("pods", MaxPods), Count("podsPerNode", 110) ?? 3, Count("replicas", 100_000) ?? 30,
                fields["services"] is not { } services || (services.AsBoolean() ?? throw Invalid(fields, "services", "must be true or false")), Count("rate", 100_000)),
            "churn" => new LoadStep.Churn(Count("rate", 100_000) ?? 20, Duration(fields, "for") ?? TimeSpan.FromMinutes(1)),
            "rollout" => new LoadStep.Rollout(Count("percent", 100) ?? 10, Count("rate", 100_000)),
            _ => new LoadStep.FailNodes(Count("percent", 100) ?? 1, Duration(fields, "for") ?? TimeSpan.FromSeconds(10)),
        };

        int? Count(string field, int most) =>
            Number(fields, field) is not { } number ? null : number >= 1 && number <= most ? number : throw Invalid(fields, field, $"must be between 1 and {most}, inclusive");
    }
}
