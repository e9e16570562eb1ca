using System.CommandLine;
using System.Text.Json;
using Microsoft.Extensions.Logging.Abstractions;
using Spectre.Console;
using Trireme.Api;
using Trireme.Client;
using Trireme.Client.LeaderElection;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Reporting;
using Trireme.Cluster.Turns;
using Trireme.Commands.Backup;
using Trireme.Commands.Checks;
using Trireme.Commands.Operations;
using Trireme.Output;

namespace Trireme.Commands.Diagnostics;

/// <summary><c>trireme status</c>: what holds the cluster up, and what of it can still be lost.</summary>
internal static class StatusCommand
{
    public static Command Create()
    {
        var flags = new TargetFlags();
        var output = LabOptions.Output();
        var watch = new Option<bool>("--watch", "-w") { Description = "Watch nodes, workloads, findings and events until interrupted" };
        return flags.AddTo(new Command("status", "Show cluster health: etcd quorum, API servers, leaders, nodes and zones") { output, watch }).Runs(async (parsed, cancellationToken) =>
        {
            var target = flags.Locate(parsed);
            if (parsed.GetValue(watch))
            {
                return parsed.GetValue(output) == "json" ? throw new UsageException("--watch cannot be used with -o json") : await UiCommand.WatchAsync(target, cancellationToken);
            }

            return await ReportAsync(target, parsed.GetValue(output), etcdOnly: false, cancellationToken);
        });
    }

    /// <summary><c>trireme etcd status</c>: the same report, limited to etcd in its tables and exit code.</summary>
    public static Command CreateForEtcd()
    {
        var flags = new TargetFlags();
        var output = LabOptions.Output();
        return flags.AddTo(new Command("status", "Show the quorum, members and database sizes") { output })
            .Runs((parsed, stop) => ReportAsync(flags.Locate(parsed), parsed.GetValue(output), etcdOnly: true, stop));
    }

    private static async Task<ExitCode> ReportAsync(Target target, string? format, bool etcdOnly, CancellationToken cancellationToken)
    {
        var options = (await target.SignInAsync(cancellationToken)) with { RequestTimeout = TimeSpan.FromSeconds(3) };
        using var client = ApiClient.Create(options, NullLoggerFactory.Instance, TimeProvider.System, ProductVersion.UserAgent("status"));
        var status = await new ClusterStatusReader(client, target.Directory, MachineClock.Time).ReadAsync(cancellationToken);
        if (!etcdOnly && status.Nodes.Count > 0)
        {
            status = StatusTolerances.AddTo(status, await StatusTolerances.TryReadAsync(options, cancellationToken));
        }

        var advice = "see DATA-DIR/logs/apiserver.log on each server";
        if (status.ApiServers.Count == 0)
        {
            // A server on loopback publishes no endpoints, and not every user may read those of other clusters.
            status = status with { ApiServers = await ApiServerProbe.RunAsync(options, cancellationToken) };
            advice = "check that the server is running, and the address and credentials in the kubeconfig";
        }

        if (format == "json")
        {
            Console.WriteLine(JsonSerializer.Serialize(status, ClusterStatusJson.Default.ClusterStatus));
        }
        else if (etcdOnly)
        {
            WriteMembers(AnsiConsole.Console, status);
            WriteWarnings(AnsiConsole.Console, status);
        }
        else
        {
            Write(AnsiConsole.Console, status);
        }

        var wrongClock = target.Directory is null ? null : ClockCheck.Problem(target.Directory, MachineClock.Time.GetUtcNow());
        var isApiDown = !etcdOnly && status.ApiServers.All(s => !s.Ready);
        var isDown = status.Quorum?.Margin < 0 || isApiDown;
        return status switch
        {
            _ when isDown && wrongClock is not null => CommandFailure.Report(wrongClock),
            { Quorum: { Margin: < 0 } quorum } => CommandFailure.Report(NoQuorum(quorum, status.Members)),
            { Quorum: null } when etcdOnly => CommandFailure.Report(
                "etcd status is unavailable: run this on a server that was set up by 'trireme init' or 'trireme join'"),
            _ when isApiDown && status.Members.Any(m => m.Slow) => CommandFailure.Report(
                "no API server is ready: etcd has a quorum but is slow. Check the servers' CPU and disk load"),
            _ when isApiDown => CommandFailure.Report($"no API server is ready: {advice}"),
            _ => ExitCode.Done,
        };
    }

    /// <summary>Recovery discards members, so it is suggested only when too few of them answer.</summary>
    internal static string NoQuorum(QuorumStatus quorum, IEnumerable<MemberStatus> members)
    {
        var reachable = members.Count(m => !m.Learner && m.Version.Length > 0);
        var count = $"{reachable} of {quorum.Voters} members reachable, {quorum.Needed} needed";
        return reachable >= quorum.Needed
            ? $"etcd has no leader ({count}), so writes fail: check the network between the servers, and their CPU and disk load"
            : $"etcd has no quorum ({count}), so writes fail: start the stopped servers. If they are lost for good, see 'trireme recover --help'";
    }

    /// <summary>As tables for people.</summary>
    internal static void Write(IAnsiConsole console, ClusterStatus status)
    {
        WriteMembers(console, status);
        var servers = Tables.Create("API SERVER", "STATE");
        foreach (var s in status.ApiServers)
        {
            servers.AddRow(Tables.Plain(s.Address), s.Ready ? "[green]ready[/]" : $"[red]{Tables.Plain(s.Reason ?? "not ready")}[/]");
        }

        console.Write(servers);
        var leaders = Tables.Create("COMPONENT", "LEADER", "RENEWED", "TRANSITIONS");
        foreach (var l in status.Leaders)
        {
            // Behind the machine's name stands only what tells one run of the process from the next.
            var holder = Tables.Plain(LeaderElectionOptions.HostOf(l.Holder));
            leaders.AddRow(l.Component, l.Expired ? $"[red]{holder} (expired)[/]" : holder, MachineOptions.Format(l.Renewed), $"{l.Transitions}");
        }

        WriteRows(console, leaders);
        var nodes = Tables.Create("NODE", "ZONE", "ROLE", "STATE", "ADDRESS", "VERSION");
        foreach (var n in status.Nodes)
        {
            var role = n.StandsBy ? "server (etcd standby)" : n.Server ? "server" : "worker";
            var state = (n.Ready ? "[green]ready[/]" : "[red]not ready[/]") + string.Concat(n.Problems.Select(p => $", [yellow]{p.Type}[/]"));
            nodes.AddRow(n.Name, n.Zone, role, state, Tables.Plain(n.Address), Tables.Plain(n.Version));
        }

        WriteRows(console, nodes);
        var zones = Tables.Create("ZONE", "NODES", "ETCD MEMBERS", "CAN BE LOST");
        foreach (var z in status.Zones)
        {
            zones.AddRow(z.Name.Length > 0 ? z.Name : "(none)", $"{z.Nodes}", $"{z.Voters}", StatusTolerances.AnswerFor(z, status));
        }

        WriteRows(console, zones);
        StatusTolerances.Write(console, status);
        WriteRows(console, AutomationTable.Create(status.Automation));
        foreach (var rollout in status.Rollouts.Where(r => r is { IsActive: true } or { Kind: Rollout.Settings, State: RolloutState.Failed }))
        {
            RolloutText.Write(console, rollout);
        }

        if (status.Storage is { } storage)
        {
            StorageText.WriteSummary(console, storage);
        }

        if (status.Disabled is { Count: > 0 } disabled)
        {
            console.MarkupLine($"[bold]Disabled[/] {string.Join(", ", disabled)}");
        }

        if (status.Snapshot is { } last)
        {
            var proof = last.Proved is { } proved ? $"; last test restore {MachineOptions.Format(proved)}" : "";
            console.MarkupLine($"[bold]Snapshot[/] {Tables.Plain($"{last.Name}, taken {MachineOptions.Format(last.Taken)} on {last.Machine}, in {last.Place}{proof}")}");
        }

        if (status.BackupTarget is { } target)
        {
            console.MarkupLine($"[bold]Backups[/] {Tables.Plain(BackupText.Of(target))}");
        }

        foreach (var omission in BackupText.Shorten(status.NotBackedUp))
        {
            console.MarkupLine($"[bold]Not backed up[/] {Tables.Plain(omission)}");
        }

        var backups = Tables.Create("NAMESPACE", "VOLUMES", "A FIRE WOULD COST", "LAST DRILL");
        foreach (var b in status.Backups)
        {
            backups.AddRow(Tables.Plain(b.Namespace), $"{b.Claims.Count}", Tables.Plain(b.Loss(MachineClock.Time.GetUtcNow())), Tables.Plain(b.Drill));
        }

        WriteRows(console, backups);
        WriteWarnings(console, status);
    }

    private static void WriteMembers(IAnsiConsole console, ClusterStatus status)
    {
        if (status.Quorum is { } quorum)
        {
            var colour = quorum.Margin > 0 ? "green" : quorum.Margin == 0 ? "yellow" : "red";
            console.MarkupLine($"[bold]Quorum[/] {quorum.Healthy} of {quorum.Voters} etcd members, {quorum.Needed} needed: [{colour}]{Tables.Plain(quorum.Summary)}[/]");
            var members = Tables.Create("ETCD MEMBER", "ID", "STATE", "PEER", "VERSION", "SIZE");
            foreach (var m in status.Members)
            {
                var state = !m.Healthy ? "[red]down[/]" : m.Leader ? "[green]leader[/]" : m.Learner ? "[yellow]learner[/]" : "[green]follower[/]";
                state += m.Slow ? ", [yellow]slow[/]" : "";
                var peers = string.Join(' ', m.PeerUrls.Select(u => new Uri(u).Authority));
                members.AddRow(Tables.Plain(m.Machine.Length > 0 ? m.Machine : m.Name), m.Id, state, Tables.Plain(peers), m.Version, $"{m.DatabaseBytes / 1024} KiB");
            }

            console.Write(members);
        }
    }

    private static void WriteWarnings(IAnsiConsole console, ClusterStatus status)
    {
        foreach (var warning in status.Warnings)
        {
            console.MarkupLine($"[yellow]{Tables.Plain(warning)}[/]");
        }
    }

    // What could not be read is named in the warnings; a table without a row would say that there is none.
    private static void WriteRows(IAnsiConsole console, Table table)
    {
        if (table.Rows.Count > 0)
        {
            console.Write(table);
        }
    }
}
