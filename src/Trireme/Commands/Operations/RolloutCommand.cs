using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Serialization;
using Microsoft.Extensions.Logging.Abstractions;
using Spectre.Console;
using Trireme.Api;
using Trireme.Client;
using Trireme.Cluster.Turns;
using Trireme.Output;

namespace Trireme.Commands.Operations;

/// <summary><c>trireme rollout</c>: shows and cancels upgrades, reboots, settings changes and CA rotations.</summary>
internal static class RolloutCommand
{
    public static Command Create()
    {
        var force = new Option<bool>("--force") { Description = "Do not wait for a rebooting machine to come back" };
        var status = new Command("status", "Show each machine's progress in the current or last rollout");
        var cancel = new Command("cancel", "Stop the current rollout at a safe point, or clear a failed reboot")
        {
            force,
        };
        return new Command("rollout", "Show or cancel an upgrade, reboot, settings change or CA rotation")
        {
            ThenShow(status, (_, _, _, _) => Task.CompletedTask),
            ThenShow(cancel, (parsed, admin, progress, stop) =>
                admin.CancelAsync(parsed.GetValue(force), progress, stop)
            ),
        };
    }

    private static Command ThenShow(
        Command command,
        Func<ParseResult, RolloutAdmin, Action<string>, CancellationToken, Task> act
    )
    {
        var (target, output) = (new TargetFlags(), LabOptions.Output());
        command.Options.Add(output);
        return target.AddTo(command).Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            var (time, isJson) = (TimeProvider.System, parsed.GetValue(output) == "json");
            var options = await target.Locate(parsed).SignInAsync(cancellationToken);
            var agent = ProductVersion.UserAgent("rollout");
            using var client = ApiClient.Create(options, NullLoggerFactory.Instance, time, agent);
            var admin = new RolloutAdmin(client, time);
            await act(parsed, admin, (isJson ? Console.Error : Console.Out).WriteLine, cancellationToken);
            var status = await admin.ReadAsync(cancellationToken);
            if (isJson)
            {
                Console.WriteLine(JsonSerializer.Serialize(status, RolloutJson.Default.RolloutStatus));
            }
            else
            {
                RolloutText.Write(AnsiConsole.Console, status);
            }

            return ExitCode.Done;
        }
    }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(RolloutStatus))]
internal sealed partial class RolloutJson : JsonSerializerContext;
