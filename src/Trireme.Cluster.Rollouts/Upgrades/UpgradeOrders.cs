using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Joining;

namespace Trireme.Cluster.Upgrades;

/// <summary>An order and the version of the object that holds it, so that of two who change it at once only one does.</summary>
/// <param name="Order">Null when the object holds none that makes sense.</param>
/// <param name="ResourceVersion">Null when there is no object.</param>
public sealed record KeptOrder(UpgradeOrder? Order, string? ResourceVersion);

/// <summary>Where the order is kept: a ConfigMap that every node may read and only administrators may write.</summary>
/// <param name="client">The API, with the rights for what is done.</param>
public sealed class UpgradeOrders(IApiClient client)
{
    /// <summary>Reads it.</summary>
    /// <exception cref="ApiException">The reader may not, or not yet.</exception>
    public async Task<KeptOrder> ReadAsync(CancellationToken cancellationToken) => In(await RolloutTopic.Upgrade.FindAsync(client, cancellationToken));

    /// <summary>Lets nodes read it; an older cluster has no such role.</summary>
    public async Task AllowNodesAsync(CancellationToken cancellationToken)
    {
        foreach (var role in JoinRoles.ReadUpgrades())
        {
            await role.ApplyAsync(client, cancellationToken);
        }
    }

    /// <summary>Replaces it.</summary>
    /// <param name="before">What was read.</param>
    /// <param name="order">What is to be there.</param>
    /// <param name="cancellationToken">Ends the attempt.</param>
    /// <returns>False when somebody else was faster: read again.</returns>
    public Task<bool> TryWriteAsync(KeptOrder before, UpgradeOrder order, CancellationToken cancellationToken) =>
        RolloutTopic.Upgrade.TryWriteAsync(client, before.ResourceVersion, JsonSerializer.Serialize(order, UpgradeJson.Default.UpgradeOrder), cancellationToken);

    /// <summary>Ends an order, so that no further machine gets a turn. Servers of every release obey this.</summary>
    /// <exception cref="PhaseException">It is no longer in progress.</exception>
    internal async Task CancelAsync(string id, CancellationToken cancellationToken)
    {
        while (await ReadAsync(cancellationToken) is { Order: { State: UpgradeState.Rolling } order } kept && order.Id == id)
        {
            if (await TryWriteAsync(kept, order.Stop(UpgradeOrder.Cancelled), cancellationToken))
            {
                return;
            }
        }

        throw new PhaseException("The upgrade ended before it could be cancelled: see 'trireme rollout status'");
    }

    /// <summary>Gives the order that all machines run a program. The same order twice is one.</summary>
    /// <param name="target">What they are to run.</param>
    /// <param name="machines">What they run now.</param>
    /// <param name="replace">Whether it may take the place of another order that is under way.</param>
    /// <param name="cancellationToken">Ends the attempt.</param>
    /// <exception cref="PhaseException">Another order is under way.</exception>
    public async Task<UpgradeOrder> GiveAsync(UpgradeTarget target, IReadOnlyList<UpgradeMachine> machines, bool replace, CancellationToken cancellationToken)
    {
        while (true)
        {
            var kept = await ReadAsync(cancellationToken);
            if (kept.Order is { State: UpgradeState.Rolling } present)
            {
                if (present.Target().Includes(target.Program.Hash))
                {
                    return present;
                }

                if (!replace)
                {
                    throw new PhaseException($"An upgrade to {present.Program.Describe()} is in progress: wait for it to finish, or run 'trireme upgrade rollback'");
                }
            }

            var former = FormerOf(target, machines, kept.Order);
            var order = new UpgradeOrder
            {
                Id = target.NewOrderId(),
                Program = target.Program,
                Builds = target.Builds,
                Former = former?.Program,
                FormerBuilds = former?.Builds,
            };
            if (await TryWriteAsync(kept, order, cancellationToken))
            {
                return order;
            }
        }
    }

    private static UpgradeTarget? FormerOf(UpgradeTarget target, IReadOnlyList<UpgradeMachine> machines, UpgradeOrder? last)
    {
        // Catching up a machine that was off or joined later must not change what a rollback returns to.
        var continuesLast = last is { Former: not null } && last.Target().Includes(target.Program.Hash)
            && machines.Any(m => m.Report?.ControlPlane is { } running && target.Includes(running.Hash));
        var program = continuesLast ? last!.Former : MostUsed(machines) ?? last?.Former;
        if (program is null)
        {
            return null;
        }

        var builds = last?.TargetWith(program)?.Builds?.ToDictionary() ?? [];
        if (continuesLast && builds.Count == 0)
        {
            return new(program);
        }

        foreach (var group in machines.GroupBy(m => m.Architecture))
        {
            if (group.Key is not null && MostUsed(group) is { } build && build.Version == program.Version)
            {
                builds.TryAdd(group.Key, build);
            }
        }

        return new(program) { Builds = builds.Count > 0 ? builds : null };

        ProgramId? MostUsed(IEnumerable<UpgradeMachine> among) => among
            .SelectMany(m => new[] { m.Report?.ControlPlane, m.Report?.Node }).OfType<ProgramId>()
            .Where(p => !target.Includes(p.Hash)).GroupBy(p => p).MaxBy(g => g.Count())?.Key;
    }

    /// <summary>What a Node's machine says of itself; null when it says nothing that makes sense.</summary>
    public static ProgramReport? ReportOf(Node node) => Parse(node.Metadata.Annotations?.GetValueOrDefault(ProgramReport.Annotation), UpgradeJson.Default.ProgramReport);

    /// <summary>Whether a working watch shows that no upgrade is in progress.</summary>
    internal static bool IsIdle(ObjectWatch<ConfigMap>? watch) =>
        watch?.Current is { } current && In(current.Value).Order is not { State: UpgradeState.Rolling };

    internal static KeptOrder In(ConfigMap? map) => new(Parse(RolloutTopic.Upgrade.TextIn(map), UpgradeJson.Default.UpgradeOrder), map?.Metadata.ResourceVersion);

    internal static T? Parse<T>(string? text, JsonTypeInfo<T> type)
        where T : class
    {
        try
        {
            return text is null ? null : JsonSerializer.Deserialize(text, type);
        }
        catch (JsonException)
        {
            return null; // somebody's work: nobody follows it, and the next one replaces it
        }
    }
}
