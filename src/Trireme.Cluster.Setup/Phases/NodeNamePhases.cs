using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Primitives;

namespace Trireme.Cluster.Phases;

/// <summary>Sees to it that a node's name belongs to one machine: each marks its Node with its machine id, and none joins under a name that is taken.</summary>
internal static class NodeNamePhases
{
    private static readonly TimeSpan s_poll = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_releasePatience = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_patience = PhaseContext.StartupTimeout;

    public static Phase Check() => new(
        "node-name",
        "the node name is unique",
        context => [$"read Node {context.Config.Name}, and stop if it belongs to another machine"],
        async (context, cancellationToken) =>
        {
            // A machine that holds the node's certificate has passed this before, and was interrupted later.
            if (PemKeyPair.TryLoad(context.Pki.PathOf(ServerCertificates.KubeletClient)) is null)
            {
                var node = await JoinPhases.WithTokenAsync(context, (client, stop) => client.FindAsync<Node>(null, context.Config.Name, stop), cancellationToken);
                EnsureFree(node, MachineIdentity.EnsureId(context.Directory));
            }
        });

    /// <summary>Takes the name for a server, which signs its node's certificate itself: somebody with a token may have one for the same name.</summary>
    public static Phase Claim() => new(
        "claim-node-name",
        "no other machine has a certificate for this node",
        context => [$"bind the node name {context.Config.Name} to this machine's key"],
        async (context, cancellationToken) =>
        {
            var name = context.Config.Name;
            using var client = context.CreateClient(context.ServerUrls(), ServerCertificates.Admin);
            var node = await ApiRetry.RunAsync(stop => client.FindAsync<Node>(null, name, stop), context.Time, cancellationToken);
            if (node?.Metadata.Annotations?.GetValueOrDefault(MachineIdentity.IdAnnotation) == MachineIdentity.ReadId(context.Directory))
            {
                return;
            }

            using var certificate = PemKeyPair.TryLoad(context.Pki.PathOf(ServerCertificates.KubeletClient))!.ToCertificate();
            var start = context.Time.GetTimestamp();
            while (!await ApiRetry.RunAsync(stop => new NodeNames(client).TryTakeAsync(name, certificate.PublicKey, stop), context.Time, cancellationToken))
            {
                // The Node of a predecessor may have been deleted a moment ago, and its claim goes a moment later.
                if (context.Time.GetElapsedTime(start) > s_releasePatience)
                {
                    throw new PhaseException(NodeNames.Complaint(name));
                }

                await Task.Delay(s_poll, context.Time, cancellationToken);
            }
        });

    public static Phase Mark() => new(
        "mark-node",
        "the machine ID is recorded on the Node",
        context => [$"wait for Node {context.Config.Name} and record this machine's ID on it"],
        async (context, cancellationToken) =>
        {
            using var client = context.CreateClient(context.ServerUrls(), ServerCertificates.KubeletClient);
            await PatchAsync(context, client, $$$"""{"metadata":{"annotations":{"{{{MachineIdentity.IdAnnotation}}}":"{{{MachineIdentity.ReadId(context.Directory)}}}"} } }""", cancellationToken);
        });

    public static Phase MarkControlPlane() => new(
        "mark-control-plane",
        "the node is labelled as control plane",
        context => [$"wait for Node {context.Config.Name} and label it {WellKnownLabels.ControlPlane}"],
        (context, cancellationToken) =>
        {
            var annotations = new JsonObject
            {
                [MachineIdentity.IdAnnotation] = MachineIdentity.ReadId(context.Directory),
                [MemberlessServer.Annotation] = MemberlessServer.Word(context.Config),
            };
            var metadata = new JsonObject { ["labels"] = new JsonObject { [WellKnownLabels.ControlPlane] = "" }, ["annotations"] = annotations };
            return PatchAsync(context, context.Admin(), new JsonObject { ["metadata"] = metadata }.ToJsonString(), cancellationToken);
        });

    /// <summary>Checks that a machine may take a Node's name.</summary>
    /// <param name="node">The Node that has the name; null when none has.</param>
    /// <param name="machineId">Id of the machine.</param>
    /// <exception cref="PhaseException">It is another machine's.</exception>
    internal static void EnsureFree(Node? node, string machineId)
    {
        // One without an id was made by hand, or its machine has not come to the end of its own join.
        var ready = node?.IsUp() == true;
        if (node is not null && (node.Metadata.Annotations?.GetValueOrDefault(MachineIdentity.IdAnnotation) is { } other ? other != machineId : ready))
        {
            throw new PhaseException(
                $"Another machine is already registered as Node {node.Metadata.Name}{(ready ? " and is Ready" : "")}: pass a unique --name, or run "
                    + $"'kubectl delete node {node.Metadata.Name}' if that machine is permanently lost");
        }
    }

    private static async Task PatchAsync(PhaseContext context, IApiClient client, string body, CancellationToken cancellationToken)
    {
        var name = context.Config.Name;
        var start = context.Time.GetTimestamp();
        while (true)
        {
            try
            {
                await client.PatchAsync<Node>(null, name, Patch.Merge(Encoding.UTF8.GetBytes(body)), null, cancellationToken);
                return;
            }
            catch (Exception e) when (e is ApiException or ApiUnavailableException)
            {
                if (context.Time.GetElapsedTime(start) > s_patience)
                {
                    throw new PhaseException(
                        string.Create(CultureInfo.InvariantCulture, $"Node {name} did not register within {s_patience.TotalSeconds:0} s: {e.Message} (see {context.Directory.LogOf("kubelet")})"), e);
                }
            }

            await Task.Delay(Polling.PauseAfter(context.Time.GetElapsedTime(start)), context.Time, cancellationToken);
        }
    }
}
