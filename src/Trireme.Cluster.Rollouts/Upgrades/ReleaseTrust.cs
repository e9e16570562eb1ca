using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Packaging;

namespace Trireme.Cluster.Upgrades;

/// <summary>The keys that a cluster trusts to sign releases. With none, it accepts any binary.</summary>
/// <param name="client">An administrator's.</param>
public sealed class ReleaseTrust(IApiClient client)
{
    internal const string Name = "trireme-release-keys";

    // A stale read could miss a key and let an unsigned release through.
    private readonly IApiClient _client = client.Confirmed();

    /// <summary>Reads the keys.</summary>
    /// <exception cref="PhaseException">A key is damaged. Skipping it could turn verification off.</exception>
    public async Task<IReadOnlyList<ReleaseKey>> ReadAsync(CancellationToken cancellationToken)
    {
        var entries = (await FindAsync(cancellationToken))?.Data ?? [];
        return
        [
            .. entries.Select(entry =>
                ReleaseKey.Parse(entry.Value, $"Entry {entry.Key} of the ConfigMap {JoinMaterial.System}/{Name}")
            ),
        ];
    }

    public Task AddAsync(ReleaseKey key, CancellationToken cancellationToken) =>
        ChangeAsync(keys => keys[key.Fingerprint] = key.Pem, cancellationToken);

    /// <summary>Removes a key.</summary>
    /// <exception cref="PhaseException">The cluster does not trust it.</exception>
    public Task RemoveAsync(string fingerprint, CancellationToken cancellationToken) =>
        ChangeAsync(
            keys =>
            {
                if (!keys.Remove(fingerprint))
                {
                    throw new PhaseException($"There is no key {fingerprint}: see 'trireme upgrade trust list'");
                }
            },
            cancellationToken
        );

    /// <summary>Checks a binary that comes without a release, and so without a signature.</summary>
    /// <returns>Whether the cluster requires signatures.</returns>
    /// <exception cref="PhaseException">It does, and this is neither its current nor its previous binary.</exception>
    public async Task<bool> CheckBinaryAsync(ProgramHash binary, CancellationToken cancellationToken)
    {
        if ((await ReadAsync(cancellationToken)).Count == 0)
        {
            return false;
        }

        var order = (await new UpgradeOrders(_client).ReadAsync(cancellationToken)).Order;
        var nodes = await _client.ListAsync<Node>(null, null, cancellationToken);
        var isCurrent = UpgradeSurvey
            .Of(nodes.Items, [], _ => true)
            .Any(machine => machine.IsServer && machine.Report?.ControlPlane?.Hash == binary);
        var isRollingOut = order is { State: UpgradeState.Rolling } && order.Target().Includes(binary);
        var isPrevious = order?.FormerTarget()?.Includes(binary) == true;
        if (!isCurrent && !isRollingOut && !isPrevious)
        {
            throw new PhaseException(
                "This cluster accepts only signed releases, and a binary alone has no signature: use --release DIR"
            );
        }

        return true;
    }

    private Task<ConfigMap?> FindAsync(CancellationToken cancellationToken) =>
        _client.FindAsync<ConfigMap>(JoinMaterial.System, Name, cancellationToken);

    private async Task ChangeAsync(Action<Dictionary<string, string>> change, CancellationToken cancellationToken)
    {
        while (true)
        {
            var existing = await FindAsync(cancellationToken);
            var keys = new Dictionary<string, string>(existing?.Data ?? []);
            change(keys);
            var map = new ConfigMap
            {
                Metadata = existing?.Metadata ?? new() { Name = Name, Namespace = JoinMaterial.System },
                Data = keys,
            };
            try
            {
                await (
                    existing is null
                        ? _client.CreateAsync(map, cancellationToken)
                        : _client.UpdateAsync(map, cancellationToken)
                );
                return;
            }
            catch (ApiException e) when (e.IsConflict || e.IsAlreadyExists)
            {
                // Another command changed the keys first.
            }
        }
    }
}
