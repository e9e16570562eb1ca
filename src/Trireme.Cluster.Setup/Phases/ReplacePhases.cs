using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.StorageSetup;

namespace Trireme.Cluster.Phases;

/// <summary>Gives up a machine that is lost for good, so that another can take its place.</summary>
internal static class ReplacePhases
{
    /// <summary>Takes what is left of the lost machine out of the cluster: its store member, its Node, the claim to its name.</summary>
    public static Phase GiveUp() => new(
        "give-up",
        "the lost machine is removed from the cluster",
        context => [$"check that {context.Member} is down", $"remove its etcd member if the others keep a quorum, then delete Node {context.Member}"],
        RunAsync);

    private static async Task RunAsync(PhaseContext context, CancellationToken cancellationToken)
    {
        var name = context.Member!;
        using var client = context.CreateClient(context.ServerUrls(), ServerCertificates.Admin);
        var node = await ApiRetry.RunAsync(stop => client.FindAsync<Node>(null, name, stop), context.Time, cancellationToken);
        if (node?.IsUp() == true)
        {
            throw new PhaseException($"Node {name} is still Ready: if the machine has just failed, retry in 30 s. To remove a running machine, run 'trireme reset' on it");
        }

        if (context.Config.HoldsStore)
        {
            using var members = EtcdMembers.Connect(context.Directory, context.Config.AdvertiseAddress, context.Time);
            var removal = new MemberRemoval(context.Gate().Guard(members, "trireme replace"), context.Time, context.Logger);
            if (node is null || await removal.IsMemberAsync(name, cancellationToken))
            {
                await SnapshotBefore.TakeAsync(context, $"the removal of {name}", cancellationToken);
                await removal.RemoveLostAsync(name, MachineIdentity.ReadId(context.Directory), text => context.Say($"[give-up] {text}"), cancellationToken);
            }
        }

        if (StorageLifeCycle.IsUsed(context.Directory))
        {
            await new StorageLifeCycle(client, context.Time, text => context.Say($"[give-up] {text}")).GiveUpAsync(name, node, cancellationToken);
        }

        if (node is not null)
        {
            await ApiRetry.RunAsync(stop => DeleteAsync(client, name, stop), context.Time, cancellationToken);
            await new NodeNames(client).ReleaseAsync(NodeNames.RecordOf(name), cancellationToken);
        }
    }

    private static async Task DeleteAsync(ApiClient client, string name, CancellationToken cancellationToken)
    {
        try
        {
            await client.DeleteAsync<Node>(null, name, null, cancellationToken);
        }
        catch (ApiException e) when (e.IsNotFound)
        {
            // The answer to an earlier try was lost.
        }
    }
}
