using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.Networking;

/// <summary>An address that the machine should advertise from now on.</summary>
/// <param name="Address">The address.</param>
/// <param name="Reason">The evidence for it, for people.</param>
/// <param name="Move">How to undo the change; null if it undoes an earlier one.</param>
internal sealed record AddressChange(IPAddress Address, string Reason, AddressMove? Move = null);

/// <summary>
/// Decides when a machine that has lost its advertised address adopts another, verifies the adopted address, and
/// returns to the former one when that is back and the adopted one does not work.
/// </summary>
/// <remarks>The machine stays the same etcd member and the same Node: its identity is its machine id.</remarks>
internal sealed class AddressWatch(
    MachineDirectory directory,
    MachineConfig config,
    IAddressEvidence evidence,
    TimeProvider time,
    ILogger logger
)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);

    // A network that is being reconfigured has no address, or another one, for a moment.
    private static readonly TimeSpan s_settleTime = TimeSpan.FromSeconds(10);

    // With weaker evidence, a switch or a DHCP server first gets the time to restart.
    private static readonly TimeSpan s_fallbackDelay = TimeSpan.FromMinutes(2);

    // Longer than a restart of the components or an election.
    private static readonly TimeSpan s_failureTime = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan s_fileResync = TimeSpan.FromMinutes(1);

    private (byte[] Json, long At)? _saved;
    private AddressRecord _record = Recall(directory, config);
    private List<InterfaceAddress> _addresses = [];
    private long _changedAt = time.GetTimestamp();
    private long _workedAt = time.GetTimestamp();
    private bool _warned;

    /// <summary>Raised once when the cluster works with an adopted address.</summary>
    public event Action? Verified;

    /// <summary>Waits until the machine should change its address.</summary>
    public async Task<AddressChange> ChangedAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            if (await CheckAsync(cancellationToken) is { } change)
            {
                return change;
            }

            await Polling.NextAsync(s_interval, time, cancellationToken);
        }
    }

    /// <summary>Saves the way back. Call it before the change is made.</summary>
    /// <exception cref="IOException">It cannot be saved, so the change must not be made.</exception>
    public void Prepare(AddressChange change)
    {
        // A return is saved as a move to itself, so that it is never undone in turn.
        var address = change.Address.ToString();
        if ((_record with { Move = change.Move ?? new AddressMove(address, address) }).TrySave(directory) is { } error)
        {
            throw new IOException($"The address cannot be changed to {address}: {error}");
        }
    }

    /// <summary>Checks once; null if the address stays.</summary>
    internal async Task<AddressChange?> CheckAsync(CancellationToken cancellationToken)
    {
        var addresses = evidence.Addresses().Where(IsUsable).DistinctBy(a => a.Address).ToList();
        if (!addresses.ToHashSet().SetEquals(_addresses))
        {
            (_addresses, _changedAt, _warned) = (addresses, time.GetTimestamp(), false);
        }

        var stableFor = time.GetElapsedTime(_changedAt);
        var current = addresses.Find(a => a.Address.Equals(config.AdvertiseAddress));
        if (current is not null)
        {
            Observe(current, isSettled: stableFor >= s_settleTime);
        }

        if (stableFor < s_settleTime)
        {
            return null;
        }

        var former = addresses.Find(a => a != current && a.Address.ToString() == _record.Move?.From);
        if (former is not null && (current is null || await ShouldReturnAsync(former, cancellationToken)))
        {
            var problem = current is null ? "is gone" : "is not confirmed by the cluster";
            return new AddressChange(
                former.Address,
                $"the previous address is back, and {config.AdvertiseAddress} {problem}"
            );
        }

        return current is null ? await FindReplacementAsync(stableFor >= s_fallbackDelay, cancellationToken) : null;
    }

    private static AddressRecord Recall(MachineDirectory directory, MachineConfig config)
    {
        var record = AddressRecord.Load(directory);
        var address = config.AdvertiseAddress.ToString();
        if (record.Move?.To == address)
        {
            return record;
        }

        // The operator set this address, or an earlier version adopted it and kept only the one that etcd knows.
        return record with
        {
            Move = config.FormerAddress is { } former ? new AddressMove(former.ToString(), address) : null,
        };
    }

    private bool IsUsable(InterfaceAddress candidate) =>
        candidate.Address.Equals(config.AdvertiseAddress)
        || (
            candidate.Address.AddressFamily == config.AdvertiseAddress.AddressFamily
            && !candidate.IsPassing
            && !candidate.Address.Equals(config.VirtualIP)
            && !config.PodRanges.Contains(candidate.Address)
        );

    private void Observe(InterfaceAddress current, bool isSettled)
    {
        // etcd checks its peers' source addresses, so a healthy member is reachable. A worker only knows that its own
        // connections work, as they also do behind a VPN's NAT.
        var canVerify = evidence.HasPeers && (config.HoldsStore || _record.Move?.IsFallback != true);
        if (canVerify && evidence.IsWorking)
        {
            _workedAt = time.GetTimestamp();
            if (_record.Move is { IsVerified: false } move)
            {
                _record = _record with { Move = move with { IsVerified = true } };
                Verified?.Invoke();
            }
        }

        // A fallback does not make its interface the cluster's.
        if (_record.Device is null || (isSettled && _record.Move is not { IsFallback: true, IsVerified: false }))
        {
            var others = _addresses.Where(a => a != current).ToDictionary(a => a.Address.ToString(), a => a.Device);
            _record = _record with { Device = current.Device, Others = others };
        }

        var json = _record.ToJson();
        if (_saved is not { } saved || !json.SequenceEqual(saved.Json) || time.GetElapsedTime(saved.At) >= s_fileResync)
        {
            // On a full disk, the next check tries again.
            _saved = _record.TrySave(directory) is null ? (json, time.GetTimestamp()) : null;
        }
    }

    // An address that has worked is not to blame for an outage, unless the peers answer at the former one only.
    private async Task<bool> ShouldReturnAsync(InterfaceAddress former, CancellationToken cancellationToken)
    {
        if (time.GetElapsedTime(_workedAt) < s_failureTime)
        {
            return false;
        }

        var current = _addresses.First(a => a.Address.Equals(config.AdvertiseAddress));
        return _record.Move is { IsVerified: false }
            || (
                await evidence.PeerAnswersAsync(former, cancellationToken)
                && !await evidence.PeerAnswersAsync(current, cancellationToken)
            );
    }

    private async Task<AddressChange?> FindReplacementAsync(bool hasWaited, CancellationToken cancellationToken)
    {
        var defaultSource = evidence.DefaultSource;
        var candidates =
            from address in _addresses
            let isDefault = address.Address.Equals(defaultSource)
            let isPrimary = IsOnClusterInterface(address, isDefault)
            let isNew = !_record.Others.ContainsKey(address.Address.ToString())
            orderby isPrimary descending, isNew descending, isDefault descending
            select (address, isPrimary, isNew);
        foreach (var (candidate, isPrimary, isNew) in candidates)
        {
            if (await FindEvidenceAsync(candidate, isPrimary, isNew, hasWaited, cancellationToken) is { } reason)
            {
                // After several changes in a row, the way back leads to the last address that worked.
                var from =
                    evidence.HasPeers && _record.Move is { IsVerified: false } last
                        ? last.From
                        : config.AdvertiseAddress.ToString();
                var move = new AddressMove(from, candidate.Address.ToString(), IsFallback: !isPrimary || !isNew);
                return new AddressChange(candidate.Address, reason, move);
            }
        }

        if (!_warned)
        {
            _warned = true;
            logger.LogWarning(
                "This machine has lost its address {Address} and is waiting for it to return: no other address ({Others}) is confirmed. To change it "
                    + "manually, set advertiseAddress in config.yaml and restart the supervisor",
                config.AdvertiseAddress,
                string.Join(", ", _addresses.Select(a => $"{a.Address} on {a.Device}"))
            );
        }

        return null;
    }

    private bool IsOnClusterInterface(InterfaceAddress candidate, bool isDefault)
    {
        if (candidate.Device == _record.Device)
        {
            // An address without a network around it usually floats between machines.
            return isDefault || candidate.PrefixLength < candidate.Address.AddressFamily.Bits();
        }

        // A card that was replaced, renamed or put into a bridge.
        return isDefault && !_record.Others.Values.Contains(candidate.Device);
    }

    private async Task<string?> FindEvidenceAsync(
        InterfaceAddress candidate,
        bool isPrimary,
        bool isNew,
        bool hasWaited,
        CancellationToken cancellationToken
    )
    {
        if ((isPrimary || hasWaited) && await evidence.PeerAnswersAsync(candidate, cancellationToken))
        {
            return "a known server accepts connections from it";
        }

        // Servers also answer broadcasts on a VPN or storage network that they share, but do not listen there.
        if (!isPrimary || !(isNew || hasWaited))
        {
            return null;
        }

        var replaced = $"it replaced the lost address on {candidate.Device}";
        if (!evidence.HasPeers)
        {
            return replaced;
        }

        if (await evidence.LinkAnswersAsync(candidate, cancellationToken))
        {
            return $"{replaced}, and another server responds on that link";
        }

        // Renumbered servers that share no link cannot confirm each other, and 'trireme recover' needs an address.
        return isNew && hasWaited ? $"{replaced}; no server has confirmed it yet" : null;
    }
}
