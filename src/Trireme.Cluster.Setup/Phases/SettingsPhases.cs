using System.Net;
using Trireme.Client;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Settings;

namespace Trireme.Cluster.Phases;

/// <summary>Gives a joining machine what <c>trireme config set</c> has changed, before its components start.</summary>
internal static class SettingsPhases
{
    public static Phase Download() =>
        new(
            "download-settings",
            "the machine has the current revision of the settings",
            _ => ["read the current revision of the settings, and write its values and files"],
            async (context, cancellationToken) =>
            {
                var record = context.Config.IsServer
                    ? await ApiRetry.RunAsync(
                        SettingsSecret.OfServers(context.Admin()).ReadAsync,
                        context.Time,
                        cancellationToken
                    )
                    : await JoinPhases.WithTokenAsync(context, ReadWithTokenAsync, cancellationToken);
                if (record is not null)
                {
                    new LocalSettings(context.Directory).Join(record.Current.For(context.Config.Role));
                    context.Update(config => config);
                }
            }
        );

    private static async Task<SettingsRecord?> ReadWithTokenAsync(
        IApiClient client,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return await SettingsSecret.OfNodes(client).ReadAsync(cancellationToken);
        }
        catch (ApiException e) when (e.Code == HttpStatusCode.Forbidden)
        {
            return null; // a cluster of an older version has neither the Secret nor the role
        }
    }
}
