using System.CommandLine;
using System.Text.Json;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Client;
using Trireme.Load;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands;

/// <summary><c>trireme load</c>: work for a cluster of simulated nodes, and what its clients see of that.</summary>
internal static class LoadCommand
{
    public static Command Create() => new("load", "Put load on a cluster of simulated nodes, and measure it: docs/scale.md") { Run(), Draw() };

    private static Command Run()
    {
        var (target, output) = (new TargetFlags(), ScriptOutput.Flag());
        var file = new Argument<string?>("SCENARIO") { Description = "A file with steps; else deploy, idle, churn, rollout and fail-nodes", Arity = ArgumentArity.ZeroOrOne };
        var length = new Option<string?>("--for") { Description = "Without a file: how long the churn goes on, as in 1h", HelpName = "DURATION" };
        var keep = new Option<bool>("--keep") { Description = "Leave the Deployments there afterwards" };
        return target.AddTo(new Command("run", "Go through a scenario; ends with 1 if an objective is missed") { file, length, keep, output }).Runs(async (parsed, cancellationToken) =>
        {
            var scenario = (parsed.GetValue(file), parsed.GetValue(length)) switch
            {
                (null, null) => Scenario.Standard(null),
                (null, var text) => Scenario.Standard(FileFields.DurationOf(text) ?? throw new UsageException($"--for {text}: give a duration such as 10m, of a week at most")),
                (var path, null) => Scenario.Parse(Path.GetFileName(path), ConfigurationException.Reading(path, () => File.ReadAllText(path))),
                _ => throw new UsageException("--for does not go with a file: its steps say how long they take"),
            };
            using var client = ApiClient.Create(await target.Locate(parsed).SignInAsync(cancellationToken), NullLoggerFactory.Instance, TimeProvider.System, ProductVersion.UserAgent("load"));
            var report = await new LoadRun(client, TimeProvider.System, Console.Error.WriteLine) { Keeps = parsed.GetValue(keep) }.RunAsync(scenario, cancellationToken);
            if (parsed.GetRequiredValue(output) is not "table" and var format)
            {
                ScriptOutput.Write(JsonSerializer.Serialize(report, LoadJson.Default.LoadReport), format);
            }
            else
            {
                LoadText.Write(report);
            }

            return report.Failure is { } failure ? CommandFailure.Report(failure) : ExitCode.Done;
        });
    }

    private static Command Draw()
    {
        var files = new Argument<string[]>("REPORT") { Description = "What 'load run -o json' has printed, for clusters of several sizes", Arity = ArgumentArity.OneOrMore };
        var picture = new Option<string>("--picture") { Description = "Where the curves go", HelpName = "FILE", DefaultValueFactory = _ => "curves.svg" };
        return new Command("draw", "Draw curves over the number of nodes, and name what grows worse than linearly") { files, picture }.Runs(async (parsed, cancellationToken) =>
        {
            var curves = new Curves(parsed.GetRequiredValue(files).Select(Read));
            await File.WriteAllTextAsync(parsed.GetRequiredValue(picture), curves.ToSvg(), cancellationToken);
            LoadText.Write(curves.Superlinear());
            Console.Error.WriteLine($"The picture is {parsed.GetValue(picture)}");
            return ExitCode.Done;
        });

        static LoadReport Read(string path)
        {
            try
            {
                return JsonSerializer.Deserialize(ConfigurationException.Reading(path, () => File.ReadAllText(path)), LoadJson.Default.LoadReport) ?? throw new JsonException("it is null");
            }
            catch (JsonException e)
            {
                throw new ConfigurationException($"{path} is no report of 'trireme load run -o json': {e.Message}", e);
            }
        }
    }
}
