using Trireme.Cluster.Membership;
using Trireme.Primitives;

namespace Trireme.Cluster.Diagnostics;

/// <summary>Measures the disks under etcd's members. It asks their supervisors, because a full etcd stores nothing.</summary>
public sealed class MemberDisks(MachineDirectory directory, Func<MachineConfig> config, MachineClient machines)
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(15);

    /// <summary>Null if the member's supervisor is down, unreachable or too old.</summary>
    public async Task<DataDisk?> ReadAsync(Uri clientUrl, CancellationToken cancellationToken)
    {
        try
        {
            if (clientUrl == EtcdAddresses.ClientUrl(config().AdvertiseAddress))
            {
                return ReadOwn(directory, config());
            }

            var path = DiagnosticsServer.EtcdDiskPath;
            var json = await machines.ReadAsync(clientUrl.IdnHost, path, null, s_timeout, cancellationToken);
            return MachineClient.Parse(json, DiagnosticsJson.Default.DataDisk);
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            return null;
        }
    }

    internal static DataDisk ReadOwn(MachineDirectory directory, MachineConfig config) =>
        DataDisk.Of(directory, config, directory.Etcd);
}
