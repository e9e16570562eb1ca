using System.Globalization;
using System.Text.Json.Nodes;
using Trireme.Api.Models;
using Trireme.Client;

namespace Trireme.Ingress.Planning;

/// <summary>Conditions and statuses of Gateway API's objects. What other controllers have written stays, and nothing is written that is there already.</summary>
internal sealed class StatusWriter(Plan plan, DateTimeOffset now)
{
    private const int MaxMessage = 4096;

    /// <summary>The objects in a list of a status, whatever somebody has written there.</summary>
    public static IEnumerable<JsonObject> Items(JsonNode? list) => (list as JsonArray ?? []).OfType<JsonObject>();

    public static string? Text(JsonObject obj, string name) => obj[name] is JsonValue value && value.TryGetValue<string>(out var text) ? text : null;

    public static JsonArray ArrayOf(IEnumerable<JsonNode> items) => new([.. items]);

    /// <summary>True, with its type as the reason, unless there is a problem.</summary>
    public static Verdict Unless(string type, Problem? problem, string otherwise) => new(type, problem is null, problem?.Reason ?? type, problem?.Message ?? otherwise);

    /// <param name="obj">Whose generation was seen.</param>
    /// <param name="former">The list as it is: a condition keeps its time for as long as it keeps its status.</param>
    /// <param name="verdicts">What is to be said.</param>
    public JsonArray Conditions(IKubernetesObject obj, JsonNode? former, params IEnumerable<Verdict> verdicts)
    {
        var ours = verdicts.Select(verdict =>
        {
            var status = verdict.Holds ? "True" : "False";
            var same = Items(former).FirstOrDefault(c => Text(c, "type") == verdict.Type && Text(c, "status") == status);
            return new JsonObject
            {
                ["type"] = verdict.Type,
                ["status"] = status,
                ["reason"] = verdict.Reason,
                ["message"] = string.Concat(verdict.Message.EnumerateRunes().Take(MaxMessage)),
                ["observedGeneration"] = obj.Metadata.Generation,
                ["lastTransitionTime"] = (same is null ? null : Text(same, "lastTransitionTime")) ?? now.UtcDateTime.ToString("s", CultureInfo.InvariantCulture) + "Z",
            };
        });

        // The types of others have a domain.
        return ArrayOf(ours.Concat(Items(former).Where(c => Text(c, "type")?.Contains('/', StringComparison.Ordinal) == true).Select(c => c.DeepClone())));
    }

    /// <summary>Plans a write of our entries in a list that controllers share, where each is about one <c>parent</c> or <c>ancestor</c>.</summary>
    public void WriteEntries<T>(T obj, JsonObject status, string subject, IEnumerable<(JsonObject Reference, List<Verdict> Verdicts)> entries)
        where T : class, IKubernetesObject<T>
    {
        var (list, key) = (subject + "s", subject + "Ref");
        var former = Items(status[list]).ToLookup(p => Text(p, "controllerName") == GatewayPlanner.Controller);
        var ours = entries.Select(entry => new JsonObject
        {
            [key] = entry.Reference,
            ["controllerName"] = GatewayPlanner.Controller,
            ["conditions"] = Conditions(obj, former[true].FirstOrDefault(p => JsonNode.DeepEquals(p[key], entry.Reference))?["conditions"], entry.Verdicts),
        }).ToList();

        // Only our entries are compared: two controllers that each want theirs last would never come to rest.
        if (ours.Count != former[true].Count() || !ours.Zip(former[true]).All(pair => JsonNode.DeepEquals(pair.First, pair.Second)))
        {
            Write(obj, status, new JsonObject { [list] = ArrayOf(former[false].Select(p => p.DeepClone()).Concat(ours)) });
        }
    }

    /// <summary>Plans a write of the lists in <paramref name="wanted"/>, if one of them is not so.</summary>
    public void Write<T>(T obj, JsonObject present, JsonObject wanted)
        where T : class, IKubernetesObject<T>
    {
        if (wanted.All(list => JsonNode.DeepEquals(list.Value, present[list.Key] ?? new JsonArray())))
        {
            return;
        }

        var patch = GuardedPatch.Of(obj.Metadata, thisVersionOnly: true, beside: json =>
        {
            json.WritePropertyName("status"u8);
            wanted.WriteTo(json);
        });
        plan.Chores.Add(new Chore(
            $"{T.Resource.Kind}/{NamespacedName.Of(obj)}", obj, (client, token) => client.PatchAsync<T>(obj.Metadata.Namespace, obj.Metadata.Name!, Patch.Merge(patch), "status", token)));
    }
}

/// <summary>A condition without its generation and time.</summary>
internal sealed record Verdict(string Type, bool Holds, string Reason, string Message);
