using System.Globalization;
using Trireme.Api;
using Trireme.Cluster;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Reporting;
using Trireme.Storage;
using Trireme.Storage.Etcd;
using Trireme.Storage.Etcd.Membership;

namespace Trireme.Lab.Damage;

/// <summary>The store of a lab, reached from the host past the API servers, as with etcdctl.</summary>
/// <remarks>What the store refuses or does not answer is an <see cref="Primitives.ExpectedException"/>.</remarks>
/// <param name="lab">The lab.</param>
/// <param name="member">Who is asked, with the certificates of its machine.</param>
/// <param name="time">Of time-outs.</param>
public sealed class LabEtcd(LabHost lab, MemberStatus member, TimeProvider time)
{
    private Uri Endpoint => new UriBuilder(member.PeerUrls[0]) { Port = Ports.EtcdClient }.Uri;

    private EtcdOptions Options
    {
        get
        {
            var pki = new MachineDirectory(lab.Machine(member.Machine).DataDirectory).Pki;
            var client = Path.Combine(pki, ServerCertificates.EtcdHealthcheckClient);
            return new EtcdOptions { Endpoints = [Endpoint], Tls = new EtcdTlsFiles(Path.Combine(pki, PkiDirectory.EtcdCa + ".crt"), client + ".crt", client + ".key") };
        }
    }

    /// <summary>Makes the store forget all of its history.</summary>
    /// <returns>The oldest revision that it still knows.</returns>
    public async Task<long> CompactAsync(CancellationToken cancellationToken)
    {
        using var client = new EtcdClusterClient(Options, time);
        var revision = (await client.StatusAsync(Endpoint, cancellationToken)).Revision;
        await client.CompactAsync(revision, Endpoint, cancellationToken);
        return revision.Value;
    }

    /// <summary>Has the member write its database anew; it answers nothing meanwhile.</summary>
    /// <returns>Bytes of the database afterwards.</returns>
    public async Task<long> DefragmentAsync(CancellationToken cancellationToken)
    {
        using var client = new EtcdClusterClient(Options, time);
        await client.DefragmentAsync(Endpoint, cancellationToken);
        return (await client.StatusAsync(Endpoint, cancellationToken)).DbSizeBytes;
    }

    /// <summary>Has the member, which leads, hand that over.</summary>
    public async Task HandOverAsync(MemberStatus successor, CancellationToken cancellationToken)
    {
        using var client = new EtcdClusterClient(Options, time);
        await client.MoveLeaderAsync(new EtcdMemberId(ulong.Parse(successor.Id, NumberStyles.HexNumber, CultureInfo.InvariantCulture)), cancellationToken);
    }

    /// <summary>Replaces the bytes of a key.</summary>
    /// <param name="key">As the store has it.</param>
    /// <param name="change">Makes the new of the old; called again when somebody else has written in between.</param>
    /// <param name="cancellationToken">Ends the work.</param>
    /// <returns>False when there is no such key.</returns>
    public async Task<bool> RewriteAsync(string key, Func<byte[], byte[]> change, CancellationToken cancellationToken)
    {
        await using var store = new EtcdStore(Options, time);
        while ((await store.GetAsync(key, null, cancellationToken)).Entry is { } entry)
        {
            if ((await store.CommitAsync(Transaction.Update(key, change(entry.Value.ToArray()), entry.ModRevision), cancellationToken)).Succeeded)
            {
                return true;
            }
        }

        return false;
    }
}
