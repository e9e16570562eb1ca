using System.CommandLine;
using System.CommandLine.Help;
using Trireme.Commands.Backup;
using Trireme.Commands.Checks;
using Trireme.Commands.Components;
using Trireme.Commands.Configuration;
using Trireme.Commands.Diagnostics;
using Trireme.Commands.Labs;
using Trireme.Commands.Operations;
using Trireme.Commands.Repair;
using Trireme.Commands.Security;
using Trireme.Commands.Setup;
using Trireme.Help;

namespace Trireme.Commands;

/// <summary>All commands, in the order of <c>--help</c>. Man pages and completion are made of it too.</summary>
internal static class CommandTable
{
    // What --help shows without --all. At most 25, so that it fits one screen.
    private static readonly string[] s_common =
    [
        "cluster", "init", "join", "token", "config", "reset", "status", "why", "logs", "upgrade", "reboot", "certs", "storage",
        "undelete", "backup", "restore", "recover", "replace", "check", "ui", "advise", "chaos", "up", "down", "lab",
    ];

    public static RootCommand Create()
    {
        var root = new RootCommand("Trireme is a highly available Kubernetes in a single binary.");
        var groups = Groups();
        foreach (var command in groups.SelectMany(group => group.Commands))
        {
            root.Add(command);
        }

        FormerSpellings.AddLs(root);
        var all = new Option<bool>("--all") { Description = "With --help, list all commands" };
        root.Options.Add(all);
        root.Options.OfType<HelpOption>().Single().Action = new CommandHelp(groups, s_common, all);
        return root;
    }

    private static CommandGroup[] Groups() =>
    [
        new("Cluster setup",
        [
            ClusterCommand.Create(),
            InitCommand.Create(),
            JoinCommand.Create(),
            PreflightCommand.Create(),
            TokenCommand.Create(),
            ConfigCommand.Create(),
            ImportCommand.Create(),
            MigrateCommand.Create(),
            DemoteCommand.Create(),
            ResetCommand.Create(),
        ]),
        new("Operations",
        [
            StatusCommand.Create(),
            WhyCommand.Create(),
            LogsCommand.Create(),
            NotificationsCommand.Create(),
            SupportBundleCommand.Create(),
            UpgradeCommand.Create(),
            RebootCommand.Create(),
            ShutdownCommand.Create(),
            RolloutCommand.Create(),
            CertsCommand.Create(),
            SecretsEncryptCommand.Create(),
            AutomationCommand.Create(),
            FailoverCommand.Create(),
            StorageCommand.Create(),
            EnginesCommand.Create(),
        ]),
        new("Backup and repair",
        [
            UndeleteCommand.Create(),
            TrashCommand.Create(),
            BackupCommand.Create(),
            SnapshotCommand.Create(),
            RestoreCommand.Create(),
            RecoverCommand.Create(),
            ReplaceCommand.Create(),
            EtcdCommand.Create(),
            PhaseCommand.Create(),
        ]),
        new("Availability checks (any Kubernetes cluster)",
        [
            CheckCommand.Create(),
            UiCommand.Create(),
            AdviseCommand.Create(),
            ChaosCommand.Create(),
        ]),
        new("Local labs and development",
        [
            UpCommand.Create(),
            DownCommand.Create(),
            KubeconfigCommand.Create(),
            LabCommand.Create(),
            ServerCommand.Create(),
            LoadCommand.Create(),
        ]),
        new("Components (normally started for you)",
        [
            SupervisorCommand.Create(),
            FencingGuardCommand.Create(),
            RecycleVolumeCommand.Create(),
            StorageAgentCommand.Create(),
            ApiServerCommand.Create(),
            ControllerManagerCommand.Create(),
            SchedulerCommand.Create(),
            KubeletCommand.Create(),
            ProxyCommand.Create(),
            DnsCommand.Create(),
            IngressCommand.Create(),
            HollowKubeletCommand.Create(),
            DemoCommand.Create(),
        ]),
        new("Other",
        [
            VersionCommand.Create(),
            CompletionCommand.Create(),
            CompletionCommand.Answer(),
            PackagingCommand.Create(),
        ]),
    ];
}
