using Trireme.Cluster.Backups;
using Trireme.Cluster.Phases;
using Trireme.Primitives.Processes;

namespace Trireme.Commands.Operations;

/// <summary>Says what an older binary will delete or ignore. It takes over the upgrade, and cannot know.</summary>
internal static class DowngradeNotices
{
    private static readonly Version s_firstWithMail = new(0, 5);

    public static async Task PrintAsync(PhaseContext context, string binary, CancellationToken cancellationToken)
    {
        var child = new ChildProcess(Path.GetFullPath(binary), ["--version"], TimeSpan.FromMinutes(1));
        var output = (await child.RunAsync(cancellationToken)).Output;
        if (!Version.TryParse(output.Split('+')[0].Trim(), out var release))
        {
            return;
        }

        var config = context.Config;
        var record = await context.Readiness.ReadAsync(
            stop => BackupRecord.ReadAsync(context.Admin(), config.SnapshotTarget, stop),
            cancellationToken
        );

        // Standard output may be the other binary's JSON.
        if (record?.LossUnder(release, config.SnapshotRetention) is { } loss)
        {
            Console.Error.WriteLine($"[backups] {loss}");
        }

        if (release < s_firstWithMail && (config.NotifyEmail ?? config.NotifyFormat) is not null)
        {
            Console.Error.WriteLine(
                $"[notifications] Release {release} ignores notifyEmail and notifyFormat, so alerts may reach nobody, "
                    + "and 'config state' shows their values. Run 'trireme notifications test' afterwards"
            );
        }
    }
}
