using System.Text;
using System.Text.Json.Nodes;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;

namespace Trireme.Cluster;

/// <summary>
/// What a machine says of itself to the cluster: annotations of its own Node, which every node may write. For what others need to know of a machine and no
/// field of Node is there for.
/// </summary>
/// <param name="client">Of the machine itself.</param>
/// <param name="node">Name of its Node.</param>
internal sealed class NodeFacts(IApiClient client, string node)
{
    private readonly Dictionary<string, string?> _said = [];

    /// <summary>Says what has changed since the last call; one request, or none.</summary>
    /// <param name="facts">Annotations by their full names; null removes one, others stay as they are.</param>
    /// <param name="cancellationToken">Ends the attempt.</param>
    /// <returns>Whether anything was written.</returns>
    /// <exception cref="ApiException">The Node is not there (yet), or the machine may not write it.</exception>
    public async Task<bool> SayAsync(IReadOnlyDictionary<string, string?> facts, CancellationToken cancellationToken)
    {
        var news = facts.Where(f => !_said.TryGetValue(f.Key, out var before) || before != f.Value).ToList();
        if (news.Count == 0)
        {
            return false;
        }

        var annotations = new JsonObject(news.Select(f => KeyValuePair.Create(f.Key, (JsonNode?)f.Value)));
        var patch = new JsonObject { ["metadata"] = new JsonObject { ["annotations"] = annotations } };
        await client.PatchAsync<Node>(null, node, Patch.Merge(Encoding.UTF8.GetBytes(patch.ToJsonString())), null, cancellationToken);
        foreach (var (name, value) in news)
        {
            _said[name] = value;
        }

        return true;
    }
}
