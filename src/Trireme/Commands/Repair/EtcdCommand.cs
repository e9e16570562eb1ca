using System.CommandLine;
using Trireme.Commands.Backup;
using Trireme.Commands.Diagnostics;
using Trireme.Commands.Setup;

namespace Trireme.Commands.Repair;

/// <summary><c>trireme etcd</c>: inspection, maintenance and repair of etcd.</summary>
internal static class EtcdCommand
{
    public static Command Create() =>
        new("etcd", "Inspect, defragment and repair etcd (on a server)")
        {
            StatusCommand.CreateForEtcd(),
            PhaseCommand.Expose(
                "etcd-defragment",
                "defrag",
                "Defragment the members one at a time, and clear a NOSPACE alarm"
            ),
            RemoveMember(),
            Join(),
            PhaseCommand.Expose(
                "etcd-rejoin",
                "rejoin",
                "Replace this member's damaged data with a copy from its peers"
            ),
            PhaseCommand.Expose(
                "etcd-downgrade",
                "downgrade",
                "Prepare all members for the previous minor version of etcd"
            ),
            RecoverCommand.Create().Hide(),
            SnapshotCommand.Create().Hide(),
        };

    private static Command RemoveMember()
    {
        var member = new Argument<string>("MEMBER") { Description = PhaseCommand.MemberHelp };
        var command = new Command("remove-member", "Remove a permanently lost member") { member };
        return command.RunsPhase("etcd-remove", parsed => new PhaseInputs { Member = parsed.GetValue(member) });
    }

    private static Command Join()
    {
        var servers = PhaseCommand.ServerFlag();
        var command = new Command(
            "join",
            "Add this machine to etcd after a restore, a recovery or the loss of its data"
        )
        {
            servers,
        };
        return command.RunsPhase("etcd-join", parsed => new PhaseInputs { Servers = parsed.GetValue(servers) });
    }
}
