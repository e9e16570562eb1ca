using System.CommandLine;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Documents;
using Trireme.Cluster;
using Trireme.Cluster.Phases;
using Trireme.Cluster.Settings;
using Trireme.Output;

namespace Trireme.Commands.Configuration;

/// <summary>The subcommands of <c>trireme config</c> that read and change the settings of the whole cluster.</summary>
internal static class SettingsCommands
{
    public static Command Get()
    {
        var key = new Argument<string?>("KEY")
        {
            Description = "Print only this value",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var all = new Option<bool>("--all") { Description = "Include the settings that are not set" };
        var command = new Command("get", "Print the cluster's settings, without secrets") { key, all };
        return OnServer(command, async (parsed, server, stop) =>
        {
            var values = await server.Admin.ValuesAsync(stop);
            if (parsed.GetValue(key) is { } one)
            {
                SettingsDocument.Require(one);
                SettingsText.WriteValue(one, values.GetValueOrDefault(one, ""), server.Format);
            }
            else
            {
                SettingsText.WriteValues(values.Where(v => parsed.GetValue(all) || v.Value.Length > 0), server.Format);
            }

            return ExitCode.Done;
        });
    }

    public static Command Set()
    {
        var pairs = new Argument<string[]>("SETTING")
        {
            Description = "KEY=VALUE, or KEY@MACHINE=VALUE for one machine",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var files = new Option<string[]>("--from-file")
        {
            Description = "Read a value from a file, or from standard input with -; required for secrets and files",
            HelpName = "KEY=PATH",
        };
        var command = new Command("set", "Change settings on all machines, one machine at a time") { pairs, files };
        return Changing(command, (parsed, stop) =>
            ReadPairsAsync(parsed.GetValue(pairs) ?? [], parsed.GetValue(files) ?? [], stop)
        );
    }

    public static Command Unset()
    {
        var keys = new Argument<string[]>("KEY") { Description = "Settings to reset", Arity = ArgumentArity.OneOrMore };
        var command = new Command("unset", "Return settings of the cluster to their defaults") { keys };
        return Changing(command, (parsed, _) =>
            Task.FromResult(parsed.GetRequiredValue(keys).Distinct().ToDictionary(key => key, _ => ""))
        );
    }

    public static Command Apply()
    {
        var file = new Option<string>("--filename", "-f")
        {
            Description = "YAML file of settings, or - for standard input",
            HelpName = "FILE",
            Required = true,
        };
        var command = new Command("apply", "Change the cluster's settings to those in a file, and keep the others")
        {
            file,
        };
        return Changing(command, async (parsed, stop) =>
        {
            var path = parsed.GetRequiredValue(file);
            return SettingsDocument.Parse(
                await InputFile.ReadAsync(path, stop),
                InputFile.NameOf(path),
                Path.GetDirectoryName(Path.GetFullPath(path))!
            );
        });
    }

    public static Command Status() =>
        OnServer(
            new Command("status", "Show each machine's revision of the settings and its local overrides"),
            async (_, server, stop) =>
            {
                var record = await server.Admin.ReadAsync(stop);
                var machines = await server.Admin.MachinesAsync(record.Pending ?? record.Current, stop);
                SettingsText.WriteStatus(
                    record,
                    (await server.Admin.ActiveRolloutAsync(stop))?.Message,
                    machines,
                    server.Format
                );
                return ExitCode.Done;
            }
        );

    public static Command Rollback()
    {
        var dryRun = MachineOptions.DryRun();
        var command = new Command("rollback", "Undo the last settings change, or cancel the one that is rolling out")
        {
            dryRun,
        };
        return OnServer(command, async (parsed, server, stop) =>
        {
            var isDryRun = parsed.GetValue(dryRun);
            var record = await server.Context.Readiness.ReadAsync(server.Admin.ReadAsync, stop);
            if (record is not { Pending: { } pending, Current: var current })
            {
                return await RollOutAsync(
                    parsed,
                    server,
                    await server.Admin.ProposeRollbackAsync(stop),
                    isDryRun,
                    stop
                );
            }

            var back = new SettingsProposal(pending, current with { Baseline = pending.Baseline });
            SettingsText.WriteChanges(back, server.Format);
            if (!isDryRun)
            {
                await server.Admin.CancelAsync(SettingsText.Progress, stop);
                if ((await server.Admin.ReadAsync(stop)).Current.Id != current.Id)
                {
                    throw new PhaseException(
                        "The change finished before it could be cancelled: run this command again"
                    );
                }

                SettingsText.WarnOf(await server.Admin.AwaitReportsAsync(stop), back);
            }

            SettingsText.WriteResult(
                back,
                isDryRun ? SettingsResult.DryRun : SettingsResult.Applied,
                null,
                server.Format
            );
            return ExitCode.Done;
        });
    }

    private static async Task<Dictionary<string, string>> ReadPairsAsync(
        string[] pairs,
        string[] files,
        CancellationToken stop
    )
    {
        var settings = new ApiObject();
        foreach (var (key, value) in pairs.Select(Split))
        {
            if (SettingsDocument.Require(key) is { FixedBecause: null } setting && NeedsFile(setting, value))
            {
                throw new UsageException($"{key} is a secret or a file: pass it with --from-file {key}=PATH");
            }

            settings.Set(key, value);
        }

        foreach (var (key, path) in files.Select(Split))
        {
            if (path == "-")
            {
                settings.Set(key, SettingsDocument.FromFile(key, await InputFile.ReadAsync(path, stop)));
            }
            else
            {
                settings.Set(key, new ApiObject { { "file", path } });
            }
        }

        return settings.Count > 0 && settings.Count == pairs.Length + files.Length
            ? SettingsDocument.Read(settings, "")
            : throw new UsageException("Name each setting once, as KEY=VALUE or --from-file KEY=PATH");

        static (string Key, string Value) Split(string pair) =>
            pair.Split('=', 2) is [{ Length: > 0 } key, { Length: > 0 } value]
                ? (key, value)
                : throw new UsageException(
                    "Write each setting as KEY=VALUE. To remove one, use 'trireme config unset'"
                );
    }

    // A proxy's URL is a secret only if it has a password.
    private static bool NeedsFile(ClusterSetting setting, string value) =>
        setting.Key is "httpProxy" or "httpsProxy"
            ? value.Contains('@', StringComparison.Ordinal)
            : setting.IsSecret || setting.Kind == SettingKind.File;

    private static Command Changing(
        Command command,
        Func<ParseResult, CancellationToken, Task<Dictionary<string, string>>> read
    )
    {
        var dryRun = MachineOptions.DryRun();
        command.Options.Add(dryRun);
        var flags = new ServerFlags(command);
        return command.Runs(
            async (parsed, stop) =>
            {
                var wanted = await read(parsed, stop);
                using var server = flags.Open(parsed);
                return await RollOutAsync(
                    parsed,
                    server,
                    await server.Context.Readiness.ReadAsync(token => server.Admin.ProposeAsync(wanted, token), stop),
                    parsed.GetValue(dryRun),
                    stop
                );
            }
        );
    }

    private static Command OnServer(Command command, Func<ParseResult, Server, CancellationToken, Task<ExitCode>> run)
    {
        var flags = new ServerFlags(command);
        return command.Runs(
            async (parsed, stop) =>
            {
                using var server = flags.Open(parsed);
                return await run(parsed, server, stop);
            }
        );
    }

    private static async Task<ExitCode> RollOutAsync(
        ParseResult parsed,
        Server server,
        SettingsProposal proposal,
        bool isDryRun,
        CancellationToken stop
    )
    {
        // Repeating a command makes the machines that failed to catch up try again.
        if (proposal.Changes.Count == 0 && !await server.Admin.NeedsRetryAsync(stop))
        {
            SettingsText.WriteResult(proposal, SettingsResult.Unchanged, null, server.Format);
            return ExitCode.Done;
        }

        var root = parsed.RootCommandResult.Command;
        var acme = new AcmeValidation(proposal, server.Context.Directory);
        await new SettingsPreflight(server.Context.Directory, TimeProvider.System).RunAsync(
            proposal,
            async (files, config) =>
            {
                await ComponentValidation.RunAsync(root, files, config, stop);
                await acme.RunAsync(files, config, stop);
            },
            stop
        );
        await new VirtualIpPreflight(server.Context).RunAsync(proposal, stop);
        SettingsText.WriteChanges(proposal, server.Format);
        if (isDryRun)
        {
            SettingsText.WriteResult(proposal, SettingsResult.DryRun, null, server.Format);
            return ExitCode.Done;
        }

        var failure = await server.Admin.ApplyAsync(proposal, SettingsText.Progress, stop);
        var machines = await server.Admin.AwaitReportsAsync(stop);
        SettingsText.WarnOf(machines, proposal);
        SettingsText.WriteResult(
            proposal,
            failure is null ? SettingsResult.Applied : SettingsResult.RolledBack,
            failure,
            server.Format
        );
        return failure is null && machines.All(m => m.State != SettingsState.Failed) ? ExitCode.Done : ExitCode.Failed;
    }

    private sealed record Server(PhaseContext Context, string Format) : IDisposable
    {
        public SettingsAdmin Admin => new(Context.Directory, Context.Admin(), Context.Time);

        public void Dispose() => Context.Dispose();
    }

    private sealed class ServerFlags
    {
        private readonly Option<string> _directory = MachineOptions.DataDirectory();
        private readonly Option<string> _output = ScriptOutput.Flag();

        public ServerFlags(Command command)
        {
            command.Options.Add(_directory);
            command.Options.Add(_output);
        }

        public Server Open(ParseResult parsed)
        {
            var directory = MachineOptions.Directory(parsed, _directory);
            var context = new PhaseContext(
                directory,
                MachineOptions.LoadServer(directory),
                NullLoggerFactory.Instance,
                TimeProvider.System
            );
            return new(context, parsed.GetRequiredValue(_output));
        }
    }
}
