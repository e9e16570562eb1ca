using System.CommandLine;
using Trireme.Cluster;
using Trireme.Cluster.Phases;
using Trireme.Commands.Components;
using Trireme.Output;
using Trireme.Storage.Sqlite;

namespace Trireme.Commands.Setup;

/// <summary><c>trireme migrate</c>: init with all that a <c>trireme server</c> holds.</summary>
internal static class MigrateCommand
{
    public static Command Create()
    {
        var from = new Option<string>("--from") { Description = "Data directory of a stopped 'trireme server'; its data is preserved", HelpName = "DIR", Required = true };
        var encryption = new Option<string?>("--encryption-provider-config") { Description = "EncryptionConfiguration file of that server, if any", HelpName = "FILE" };
        var command = new Command("migrate", "Create an etcd cluster from the data of a 'trireme server' (SQLite)") { from, encryption };
        return InitCommand.Create(command, async (parsed, config, run) =>
        {
            var source = MachineOptions.Directory(parsed, from);
            if (config.ExternalEtcd.IsUsed)
            {
                throw new UsageException("Migration to external etcd is not supported: remove etcdServers from the configuration");
            }

            if (!Directory.Exists(ServerCommand.StoreIn(source.Root)))
            {
                throw new PhaseException($"{source.Root} has no SQLite datastore: set --from to the --data-dir of 'trireme server'");
            }

            // Its lock keeps that server from running, to the end: what it wrote meanwhile would be left behind.
            await using var store = SqliteStore.Open(new SqliteStoreOptions { Directory = ServerCommand.StoreIn(source.Root) }, TimeProvider.System);
            await run(Workflows.Migrate(new EmbeddedServer(source, store, parsed.GetValue(encryption))));
        });
    }
}
