namespace Trireme.Volumes.Controllers;

/// <summary>Removes what is kept for a while after its use: deleted images and blocklist entries.</summary>
internal sealed class Housekeeping(VolumeContext context)
{
    private static readonly TimeSpan s_purgeInterval = TimeSpan.FromMinutes(1);

    // Longer than TCP retransmits what a killed client had sent.
    private static readonly TimeSpan s_unblockDelay = TimeSpan.FromHours(1);

    public Task PurgeTrashAsync(CancellationToken cancellationToken) =>
        context.RepeatAsync(
            "purge deleted volumes",
            s_purgeInterval,
            () => context.Images.PurgeTrashAsync(cancellationToken),
            cancellationToken
        );

    public Task UnblockClientsAsync(CancellationToken cancellationToken)
    {
        IReadOnlyList<string> released = [];
        return context.RepeatAsync(
            "clean up the blocklist",
            s_unblockDelay,
            async () => released = await context.Access.UnblockReleasedAsync(released, cancellationToken),
            cancellationToken
        );
    }
}
