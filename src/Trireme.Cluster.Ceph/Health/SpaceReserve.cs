using System.Globalization;
using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Ceph;
using Trireme.Client;
using Trireme.Cluster.Members;

namespace Trireme.Cluster.Health;

/// <summary>
/// Keeps a full pool recoverable. Freeing space takes writes, such as unmounting a volume, so Ceph is told to block
/// writes earlier than it must, and an operator can release the difference for a limited time.
/// </summary>
internal static class SpaceReserve
{
    private const string Key = "reserveUntil";

    public static Task ReleaseAsync(IApiClient client, DateTimeOffset until, CancellationToken cancellationToken)
    {
        var patch = new ApiObject();
        patch.GetOrAddObject("data").Set(Key, until.ToString("O", CultureInfo.InvariantCulture));
        return client.PatchAsync<ConfigMap>(
            StorageRecords.Namespace,
            ReplicatedStorage.SettingsConfigMap,
            Patch.Merge(patch.ToUtf8()),
            null,
            cancellationToken
        );
    }

    public static bool IsReleased(ConfigMap? settings, DateTimeOffset now) =>
        DateTimeOffset.TryParse(settings?.Data?.GetValueOrDefault(Key), CultureInfo.InvariantCulture, out var until)
        && now < until;

    public static int LimitPercent(bool isReleased) => isReleased ? 95 : 90;

    public static async Task ApplyAsync(CephClient ceph, bool isReleased, CancellationToken cancellationToken)
    {
        var map = await ceph.QueryAsync(new("osd dump"), cancellationToken);
        var limit = LimitPercent(isReleased);
        (string, int)[] ratios =
        [
            ("nearfull", StorageUsage.WarningPercent),
            ("backfillfull", limit - 3),
            ("full", limit),
        ];
        foreach (var (name, percent) in ratios)
        {
            if ((int)Math.Round(map.GetProperty($"{name}_ratio").GetDouble() * 100) != percent)
            {
                await ceph.RunAsync(new($"osd set-{name}-ratio") { ["ratio"] = percent / 100.0 }, cancellationToken);
            }
        }
    }
}
