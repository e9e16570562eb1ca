using System.CommandLine;
using Trireme.Cluster.StorageSetup;
using Trireme.Output;

namespace Trireme.Commands.Operations;

/// <summary><c>trireme storage orphans</c>: replicated volumes that have no PersistentVolume.</summary>
internal static class StorageOrphansCommand
{
    public static Command Create() =>
        new("orphans", "List, adopt or delete volumes that have no PersistentVolume") { List(), Adopt(), Delete() };

    private static Command List()
    {
        var output = ScriptOutput.Flag();
        return Connected(
            new Command("list", "List orphaned volumes") { output },
            async (orphans, parsed, cancellationToken) =>
                StorageText.WriteOrphans(await orphans.ListAsync(cancellationToken), parsed.GetRequiredValue(output))
        );
    }

    private static Command Adopt()
    {
        var volume = VolumeArgument();
        var claim = new Option<string?>("--claim")
        {
            Description = "Claim to create; by default the volume's former one",
            HelpName = "NAMESPACE/NAME",
        };
        return Connected(
            new Command("adopt", "Create a claim for an orphaned volume") { volume, claim },
            async (orphans, parsed, cancellationToken) =>
            {
                var handle = parsed.GetRequiredValue(volume);
                var name = await orphans.AdoptAsync(handle, parsed.GetValue(claim), cancellationToken);
                StorageText.Say($"Claim {name} now has {handle}, with the reclaim policy Retain");
            }
        );
    }

    private static Command Delete()
    {
        var volume = VolumeArgument();
        return Connected(
            new Command("delete", "Delete an orphaned volume and its data") { volume },
            async (orphans, parsed, cancellationToken) =>
            {
                await orphans.DeleteAsync(parsed.GetRequiredValue(volume), cancellationToken);
                StorageText.Say($"Deleting {parsed.GetRequiredValue(volume)}; 'kubectl get pv' lists it until then");
            }
        );
    }

    private static Argument<string> VolumeArgument() =>
        new("VOLUME") { Description = "Volume, as shown by 'trireme storage orphans list'" };

    private static Command Connected(Command command, Func<OrphanAdmin, ParseResult, CancellationToken, Task> action)
    {
        var flags = new TargetFlags();
        return flags.AddTo(command).Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            using var client = await StorageCommand.ConnectAsync(flags.Locate(parsed), cancellationToken);
            await action(new OrphanAdmin(client, TimeProvider.System), parsed, cancellationToken);
            return ExitCode.Done;
        }
    }
}
