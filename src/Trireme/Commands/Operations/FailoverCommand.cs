using System.CommandLine;
using System.Text.Json;
using Microsoft.Extensions.Logging.Abstractions;
using Spectre.Console;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Pods;
using Trireme.Client;
using Trireme.Cluster.Sections;
using Trireme.Output;

namespace Trireme.Commands.Operations;

/// <summary><c>trireme failover</c>: shows and changes how applications fail over.</summary>
internal static class FailoverCommand
{
    public static Command Create() =>
        new("failover", "Show, enable or disable how applications are kept available")
        {
            Status(),
            Switch("enable", "Turn on fast failover, rebalancing, connection draining and surge drains", isOn: true),
            Switch("disable", "Turn them off", isOn: false),
        };

    private static Command Status()
    {
        var flags = new TargetFlags();
        var output = ScriptOutput.Flag();
        var command = new Command("status", "Show the settings, unreachable nodes and fenced pods") { output };
        return flags.AddTo(command).Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            using var connection = await ConnectAsync(flags.Locate(parsed), cancellationToken);
            var client = connection.Confirmed();
            var namespaces = await client.ListAsync<Namespace>(null, null, cancellationToken);
            var nodes = await client.ListAsync<Node>(null, null, cancellationToken);
            var pods = await client.ListAsync<Pod>(null, null, cancellationToken);
            var status = FailoverStatus.Of(namespaces.Items, nodes.Items, pods.Items);
            var format = parsed.GetRequiredValue(output);
            if (format == "table")
            {
                WriteSwitches(
                    namespaces.Items.Find(item => item.Metadata.Name == FailoverSwitches.NamespaceName)?.Metadata
                );
                WriteNodes(status.Nodes);
            }
            else
            {
                ScriptOutput.Write(JsonSerializer.Serialize(status, FailoverStatusJson.Default.FailoverStatus), format);
            }

            return ExitCode.Done;
        }
    }

    private static Command Switch(string name, string description, bool isOn)
    {
        var flags = new TargetFlags();
        var only = new Option<string?>("--only") { Description = "Change only this setting" };
        only.AcceptOnlyFromAmong([.. FailoverSwitch.All.Select(setting => setting.Name)]);
        var all = new Option<bool>("--all") { Description = "Change every setting that --only can name" };
        return flags.AddTo(new Command(name, description) { only, all }).Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            var chosen = (parsed.GetValue(only), parsed.GetValue(all)) switch
            {
                (null, false) => FailoverSwitch.Basic,
                (null, true) => FailoverSwitch.All,
                (var one, false) => FailoverSwitch.All.Where(setting => setting.Name == one),
                _ => throw new UsageException("--all and --only cannot be used together"),
            };
            using var client = await ConnectAsync(flags.Locate(parsed), cancellationToken);
            var changes = chosen.Select(setting => (setting, isOn));
            WriteSwitches(await FailoverSection.SetAsync(client, changes, cancellationToken));
            return ExitCode.Done;
        }
    }

    private static void WriteSwitches(ObjectMeta? kubeSystem)
    {
        foreach (var setting in FailoverSwitch.All)
        {
            Console.WriteLine($"{setting.Title + ":", -14} {(setting.IsOn(kubeSystem) ? "on" : "off")}");
        }
    }

    private static void WriteNodes(IReadOnlyList<FailoverNode> nodes)
    {
        var table = Tables.Create("NODE", "READY", "UNREACHABLE FROM", "FENCED PODS");
        table.Columns[^1].NoWrap = table.Columns[^2].NoWrap = false;
        foreach (var node in nodes)
        {
            table.AddRow(
                Tables.Plain(node.Name),
                node.Ready ? "yes" : "no",
                Tables.Plain(string.Join(", ", node.UnreachableFrom)),
                Tables.Plain(string.Join(", ", node.FencedPods))
            );
        }

        AnsiConsole.Write(table);
    }

    private static async Task<ApiClient> ConnectAsync(Target target, CancellationToken cancellationToken) =>
        ApiClient.Create(
            await target.SignInAsync(cancellationToken),
            NullLoggerFactory.Instance,
            TimeProvider.System,
            ProductVersion.UserAgent("failover")
        );
}
