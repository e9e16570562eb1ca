using Trireme.Api.Documents;

namespace Trireme.ApiServer.Admission;

/// <summary>Turns the name of a pod's priority class into its number, and lets one class be the default.</summary>
internal sealed class Priority(ResourceLookup lookup) : IAdmissionPlugin
{
    private const string Group = "scheduling.k8s.io";

    /// <inheritdoc/>
    public string Name => "Priority";

    /// <inheritdoc/>
    public async ValueTask MutateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (!request.IsCore("pods") || request.Object?.Spec is not { } spec)
        {
            return;
        }

        if (request.Operation != AdmissionOperation.Create)
        {
            // Who replaces a pod by its manifest need not repeat what was filled in here.
            spec["priority"] ??= request.OldObject?.Spec?["priority"];
            spec["preemptionPolicy"] ??= request.OldObject?.Spec?["preemptionPolicy"];
            return;
        }

        var (name, priority, preemption) = await ResolveAsync(request, spec.GetString("priorityClassName") ?? "", cancellationToken);
        if (spec.GetInt64("priority") is { } given && given != priority)
        {
            throw request.Forbidden(
                $"the integer value of priority ({given}) must not be provided in pod spec; priority admission controller computed {priority} from the given PriorityClass name");
        }

        if (spec.GetString("preemptionPolicy") is { } policy && policy != preemption)
        {
            throw request.Forbidden(
                $"the string value of PreemptionPolicy ({policy}) must not be provided in pod spec; priority admission controller computed {preemption} from the given PriorityClass name");
        }

        spec.SetOrRemove("priorityClassName", name);
        spec.Set("priority", priority);
        spec["preemptionPolicy"] ??= preemption;
    }

    /// <inheritdoc/>
    public ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken) =>
        request is { Resource: { Group: Group, Plural: "priorityclasses" }, Object: { } wanted } && IsDefault(wanted) && Default()?.Metadata.Name is { } first && first != request.Name
            ? throw request.Forbidden($"PriorityClass {first} is already marked as default. Only one default can exist")
            : ValueTask.CompletedTask;

    private static bool IsDefault(ApiDocument priorityClass) => priorityClass["globalDefault"]?.AsBoolean() == true;

    // Two that are made at once may both get through.
    private ApiDocument? Default() => lookup.ListShared(Group, "priorityclasses").Where(IsDefault).MinBy(c => c["value"]?.AsInt64() ?? 0);

    private async ValueTask<(string Name, long Priority, string Preemption)> ResolveAsync(
        AdmissionRequest request, string name, CancellationToken cancellationToken)
    {
        // Also where nobody has made the two classes yet that the cluster's own components need.
        var builtIn = name switch
        {
            "system-node-critical" => 2_000_001_000L,
            "system-cluster-critical" => 2_000_000_000L,
            _ => 0,
        };
        if (builtIn > 0)
        {
            return (name, builtIn, "PreemptLowerPriority");
        }

        var found = name.Length > 0
            ? await lookup.FindSharedAsync(Group, "priorityclasses", null, name, cancellationToken)
                ?? throw request.Forbidden($"no PriorityClass with name {name} was found")
            : Default();
        return found is null
            ? ("", 0, "PreemptLowerPriority")
            : (found.Metadata.Name!, found["value"]?.AsInt64() ?? 0, found["preemptionPolicy"]?.AsString() ?? "PreemptLowerPriority");
    }
}
