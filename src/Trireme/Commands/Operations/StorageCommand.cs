using System.CommandLine;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster.Members;
using Trireme.Cluster.StorageSetup;
using Trireme.Commands.Backup;
using Trireme.Component.Flags;
using Trireme.Output;

namespace Trireme.Commands.Operations;

/// <summary><c>trireme storage</c>: sets up and shows replicated storage.</summary>
internal static class StorageCommand
{
    private const long MaxFileBytes = 1L << 50;

    public static Command Create() =>
        new("storage", "Set up and inspect replicated storage")
        {
            Enable(),
            Add(),
            Remove(),
            Status(),
            Unblock(),
            StorageOrphansCommand.Create(),
            StorageBackupCommand.Create(),
        };

    internal static async Task<ApiClient> ConnectAsync(Target target, CancellationToken cancellationToken) =>
        ApiClient.Create(
            await target.SignInAsync(cancellationToken),
            NullLoggerFactory.Instance,
            TimeProvider.System,
            ProductVersion.UserAgent("storage")
        );

    private static Command Enable()
    {
        var size = SizeFlag("Also add a file of this size, such as 50Gi, on each node without a disk");
        var force = MemoryFlag();
        var copies = new Option<int?>("--copies")
        {
            Description = "3 on three nodes, or 2 or 4 on two sides with a witness; also changes enabled storage",
        }.AcceptOnlyFromAmong("2", "3", "4");
        var command = new Command("enable", "Check the nodes, start Ceph and create the StorageClass 'replicated'")
        {
            size,
            force,
            copies,
        };
        return Changes(command, async (admin, parsed, cancellationToken) =>
        {
            await admin.EnableAsync(
                parsed.GetValue(size),
                parsed.GetValue(force),
                new(parsed.GetValue(copies)),
                cancellationToken
            );
            var requirement = await admin.RequirementAsync(cancellationToken);
            Console.WriteLine(
                (await admin.ReportAsync(cancellationToken)).Disks.Count == 0
                    ? $"Replicated storage is enabled. Add {requirement} with 'trireme storage add'."
                    : $"Replicated storage is enabled. Use 'storageClassName: {ReplicatedStorage.StorageClass}'."
            );
        });
    }

    private static Command Add()
    {
        var node = NodeArgument();
        var device = new Option<string?>("--device")
        {
            Description = "Empty block device on that node",
            HelpName = "PATH",
        };
        var wipe = new Option<bool>("--wipe") { Description = "Overwrite the device even if it holds data" };
        var size = SizeFlag("Create a file of this size, such as 50Gi, instead of using a device");
        var file = new Option<string?>("--file")
        {
            Description = "Where to create that file; by default in the node's data directory",
            HelpName = "PATH",
        };
        var force = MemoryFlag();
        var command = new Command("add", "Add a device or a file as a storage disk")
        {
            node,
            device,
            wipe,
            size,
            file,
            force,
        };
        return Changes(command, AddAsync, Validate);

        void Validate(ParseResult parsed)
        {
            ValidateNode(parsed.GetRequiredValue(node));
            var problem = (parsed.GetValue(device), parsed.GetValue(size), parsed.GetValue(file)) switch
            {
                (null, null, _) or (not null, not null, _) => "Pass either --device or --size",
                (not null, _, not null) => "--file needs --size instead of --device",
                (null, _, _) when parsed.GetValue(wipe) => "--wipe needs --device",
                (not (null or ['/', ..]), _, _) or (_, _, not (null or ['/', ..])) => "The path must be absolute",
                _ => null,
            };
            if (problem is not null)
            {
                throw new UsageException(problem);
            }
        }

        Task AddAsync(StorageAdmin admin, ParseResult parsed, CancellationToken cancellationToken) =>
            admin.AddAsync(
                parsed.GetRequiredValue(node),
                request =>
                    request with
                    {
                        Device = parsed.GetValue(device),
                        Wipe = parsed.GetValue(wipe),
                        File = parsed.GetValue(file),
                        SizeBytes = parsed.GetValue(size) ?? 0,
                    },
                parsed.GetValue(force),
                cancellationToken
            );
    }

    private static Command Remove()
    {
        var node = NodeArgument();
        var disk = new Argument<string?>("DISK")
        {
            Description = "Its path or osd.N; by default all disks and the monitor",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var force = new Option<bool>("--force") { Description = "Accept fewer copies if no node can take this one's" };
        var loss = new Option<bool>("--accept-data-loss")
        {
            Description = "With --force: if the newest writes are only on this lost node, continue without them",
        };
        var cancel = new Option<bool>("--cancel") { Description = "Cancel the node's unfinished removals" };
        var command = new Command("remove", "Move the data off a disk or a node, then remove it from storage")
        {
            node,
            disk,
            force,
            loss,
            cancel,
        };
        return Changes(
            command,
            async (admin, parsed, cancellationToken) =>
            {
                var name = parsed.GetRequiredValue(node);
                if (parsed.GetValue(cancel))
                {
                    await admin.CancelRemovalAsync(name, cancellationToken);
                    Console.WriteLine("The removal is cancelled");
                    return;
                }

                admin.AcceptsDataLoss = parsed.GetValue(loss);
                if (await admin.RemoveAsync(name, parsed.GetValue(disk), parsed.GetValue(force), cancellationToken))
                {
                    StorageText.Say($"Removed {parsed.GetValue(disk) ?? name} from replicated storage");
                }
            },
            parsed =>
            {
                ValidateNode(parsed.GetRequiredValue(node));
                if (parsed.GetValue(loss) && !parsed.GetValue(force))
                {
                    throw new UsageException("--accept-data-loss needs --force");
                }
            }
        );
    }

    private static Command Unblock()
    {
        var duration = ComponentFlags.Duration("--for", TimeSpan.FromHours(1), "How long, from 1m to 24h; 0s ends it");
        var command = new Command("unblock", "Let full storage use its reserve, so that you can free space")
        {
            duration,
        };
        return Changes(command, UnblockAsync, Validate);

        void Validate(ParseResult parsed)
        {
            if (parsed.GetValue(duration).TotalMinutes is not (0 or (>= 1 and <= 24 * 60)))
            {
                throw new UsageException("--for must be from 1m to 24h, or 0s");
            }
        }

        async Task UnblockAsync(StorageAdmin admin, ParseResult parsed, CancellationToken cancellationToken)
        {
            await admin.UnblockAsync(parsed.GetValue(duration), cancellationToken);
            StorageText.WriteUsage((await admin.ReportAsync(cancellationToken)).Usage);
        }
    }

    private static Command Status()
    {
        var flags = new TargetFlags();
        var output = ScriptOutput.Flag();
        var command = new Command("status", "Show copies, monitors, disks, space and which nodes may stop") { output };
        return flags.AddTo(command).Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            using var client = await ConnectAsync(flags.Locate(parsed), cancellationToken);
            var admin = new StorageAdmin(client, TimeProvider.System, StorageText.Say);
            var report = await admin.StatusAsync(cancellationToken);
            if (parsed.GetRequiredValue(output) is not "table" and var format)
            {
                StorageText.WriteData(report, format);
            }
            else
            {
                StorageText.Write(report, await admin.MachineReportsAsync(cancellationToken));
            }

            return report.State is StorageState.Healthy or StorageState.Degraded
                ? ExitCode.Done
                : CommandFailure.Report($"replicated storage is {report.Summary}");
        }
    }

    private static Command Changes(
        Command command,
        Func<StorageAdmin, ParseResult, CancellationToken, Task> change,
        Action<ParseResult>? validate = null
    )
    {
        var flags = new TargetFlags();
        var timeout = ComponentFlags.Duration(
            "--timeout",
            StorageAdmin.DefaultTimeout,
            "How long to wait for each step, which then continues in the background"
        );
        command.Options.Add(timeout);
        return flags.AddTo(command).Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            validate?.Invoke(parsed);
            var target = flags.Locate(parsed);
            using var client = await ConnectAsync(target, cancellationToken);
            var admin = new StorageAdmin(client, TimeProvider.System, StorageText.Say)
            {
                Timeout = parsed.GetValue(timeout),
                Sparse = target.Lab is not null,
            };
            await change(admin, parsed, cancellationToken);
            return ExitCode.Done;
        }
    }

    private static Argument<string> NodeArgument() => new("NODE") { Description = "Name of the node" };

    private static void ValidateNode(string name)
    {
        if (NameRules.Dns1123Subdomain(name).Count > 0)
        {
            throw new UsageException($"'{name}' is not a node name");
        }
    }

    private static Option<bool> MemoryFlag() => new("--force") { Description = "Accept nodes with too little memory" };

    private static Option<long?> SizeFlag(string description) =>
        new("--size")
        {
            Description = description,
            HelpName = "SIZE",
            CustomParser = result =>
            {
                var isNumber = Quantity.TryParse(result.Tokens[0].Value, out var bytes);
                if (isNumber && bytes is >= DiskRequest.MinimumBytes and <= MaxFileBytes)
                {
                    return (long)bytes;
                }

                result.AddError($"--size must be from {DiskRequest.MinimumBytes >> 30}Gi to 1Pi, such as 50Gi");
                return null;
            },
        };
}
