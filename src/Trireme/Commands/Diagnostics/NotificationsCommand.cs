using System.CommandLine;
using System.Text.Json;
using Trireme.Cluster;
using Trireme.Cluster.Diagnostics;
using Trireme.Cluster.Notifications;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands.Diagnostics;

/// <summary><c>trireme notifications</c>: tests the receivers, and shows alerts and their delivery.</summary>
internal static class NotificationsCommand
{
    private const string NoReceiver =
        "No receiver is configured: set notifyWebhook, notifyEmail or notifyAlertmanager with 'trireme config set'";

    public static Command Create() =>
        new("notifications", "Test and inspect notifications to a webhook, a mailbox or Alertmanager")
        {
            Test(),
            Status(),
        };

    private static Command Test()
    {
        var directory = MachineOptions.DataDirectory();
        return new Command("test", "Send a test alert from this server to every receiver") { directory }.Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            var config = MachineOptions.LoadServer(MachineOptions.Directory(parsed, directory));
            var (receivers, heartbeat) = (Receiver.Of(config), Receiver.HeartbeatOf(config));
            var result =
                receivers.Count > 0 || heartbeat is not null ? ExitCode.Done : throw new PhaseException(NoReceiver);
            foreach (var receiver in receivers.Append(heartbeat).OfType<Receiver>())
            {
                var receipt = await receiver.TestAsync(MachineClock.Time, cancellationToken);
                if (receipt.IsAccepted)
                {
                    Console.WriteLine(
                        $"Sent {(receiver == heartbeat ? "a request" : "a test alert")} to {receiver.Name}."
                    );
                    Console.WriteLine($"  It answered {receipt.Detail}");
                }
                else
                {
                    result = CommandFailure.Report($"Failed to notify {receiver.Name}: {receipt.Detail}");
                }
            }

            return result;
        }
    }

    private static Command Status()
    {
        var directory = MachineOptions.DataDirectory();
        var output = LabOptions.Output();
        return new Command("status", "Show firing alerts and delivery failures") { directory, output }.Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            var status = await ReadAsync(MachineOptions.Directory(parsed, directory), cancellationToken);
            Console.WriteLine(
                parsed.GetValue(output) == "json"
                    ? JsonSerializer.Serialize(status, NotificationsJson.Default.NotificationStatus)
                    : TerminalText.Escape(string.Join('\n', Describe(status)))
            );
            var isFailing = status.Servers.Any(server =>
                server.HeartbeatError is not null || server.Receivers.Any(receiver => receiver.Failures > 0)
            );
            return isFailing || status.Servers.Count == 0 ? ExitCode.Failed : ExitCode.Done;
        }
    }

    private static async Task<NotificationStatus> ReadAsync(
        MachineDirectory directory,
        CancellationToken cancellationToken
    )
    {
        using var client = new MachineClient(directory, TimeProvider.System);
        var machines = await DiagnosedMachine.ListClusterAsync(directory, cancellationToken);
        var answers = machines.Select(m => NotifierState.FetchAsync(client, m.Address, cancellationToken)).ToList();
        var status = new NotificationStatus([], []);
        foreach (var (machine, answer) in machines.Zip(answers))
        {
            try
            {
                if (await answer is { } state)
                {
                    status.Servers.Add(state);
                }
            }
            catch (Exception error) when (ExpectedFailure.Is(error))
            {
                status.Unreachable[machine.Name] = error.Message;
            }
        }

        return status;
    }

    private static IEnumerable<string> Describe(NotificationStatus status)
    {
        var unreachable = status.Unreachable.Select(machine => $"Cannot ask {machine.Key}: {machine.Value}");
        if (status.Servers.Count == 0)
        {
            return unreachable.Append("No server has reported its alerts.");
        }

        var alerts = status
            .Servers.SelectMany(server => server.Firing)
            .DistinctBy(alert => alert.Key)
            .Select(alert => $"{alert.Name} since {MachineOptions.Format(alert.Since)}: {alert.Description}");
        var receivers = status.Servers.SelectMany(server =>
            server.Receivers.Select(r => $"{server.Machine} to {r.Name}: {Describe(r)}")
        );
        return
        [
            .. alerts.DefaultIfEmpty("No alert is firing."),
            .. receivers.DefaultIfEmpty(NoReceiver),
            .. status
                .Servers.Where(server => server.HeartbeatError is not null)
                .Select(server => $"{server.Machine} to the heartbeat URL: failing: {server.HeartbeatError}"),
            .. unreachable,
        ];
    }

    private static string Describe(ReceiverState receiver) =>
        receiver switch
        {
            { Failures: > 0 } => $"failing, attempt {receiver.Failures}: {receiver.LastError}",
            { LastError: { } error } => $"nothing pending; the last attempt from here failed: {error}",
            { Delivered: [] } => "no alert sent yet",
            _ => $"last delivery by any server at {MachineOptions.Format(receiver.Delivered.Max(sent => sent.Time))}",
        };
}
