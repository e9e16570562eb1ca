using System.CommandLine;
using Trireme.Cluster;
using Trireme.Cluster.Phases;
using Trireme.Output;
using Trireme.Storage.Sqlite;

namespace Trireme.Commands;

/// <summary><c>trireme migrate</c>: init with all that a <c>trireme server</c> holds.</summary>
internal static class MigrateCommand
{
    public static Command Create()
    {
        var from = new Option<string>("--from") { Description = "Data directory of a 'trireme server' that is stopped; it keeps what it holds", HelpName = "DIR", Required = true };
        var encryption = new Option<string?>("--encryption-provider-config") { Description = "The EncryptionConfiguration that it ran with, if any", HelpName = "FILE" };
        var command = new Command("migrate", "Make this machine the first server of a cluster with the objects, users and keys of an embedded server") { from, encryption };
        return InitCommand.Create(command, async (parsed, config, run) =>
        {
            var source = MachineOptions.Directory(parsed, from);
            if (config.ExternalEtcd.IsUsed)
            {
                throw new UsageException("An embedded server becomes a cluster with Trireme's own store: leave out etcdServers");
            }

            if (!Directory.Exists(ServerCommand.StoreIn(source.Root)))
            {
                throw new PhaseException($"{source.Root} holds no embedded store: give --from with the --data-dir of 'trireme server'");
            }

            // Its lock keeps that server from running, to the end: what it wrote meanwhile would be left behind.
            await using var store = SqliteStore.Open(new SqliteStoreOptions { Directory = ServerCommand.StoreIn(source.Root) }, TimeProvider.System);
            await run(Workflows.Migrate(new EmbeddedServer(source, store, parsed.GetValue(encryption))));
        });
    }
}
