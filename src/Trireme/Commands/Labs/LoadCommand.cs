using System.CommandLine;
using System.Text.Json;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Client;
using Trireme.Load;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands.Labs;

/// <summary><c>trireme load</c>: work for a cluster of simulated nodes, and what its clients see of that.</summary>
internal static class LoadCommand
{
    public static Command Create() => new("load", "Load-test a cluster of simulated nodes") { Run(), Draw() };

    private static Command Run()
    {
        var (target, output) = (new TargetFlags(), ScriptOutput.Flag());
        var file = new Argument<string?>("SCENARIO") { Description = "Scenario file; the default steps are deploy, idle, churn, rollout and fail-nodes", Arity = ArgumentArity.ZeroOrOne };
        var length = new Option<string?>("--for") { Description = "Duration of the default scenario's churn step, such as 1h", HelpName = "DURATION" };
        var keep = new Option<bool>("--keep") { Description = "Keep the Deployments after the run" };
        return target.AddTo(new Command("run", "Run a scenario; exits with 1 if an objective is missed") { file, length, keep, output }).Runs(async (parsed, cancellationToken) =>
        {
            var scenario = (parsed.GetValue(file), parsed.GetValue(length)) switch
            {
                (null, null) => Scenario.Standard(null),
                (null, var text) => Scenario.Standard(FileFields.DurationOf(text) ?? throw new UsageException($"--for {text} is invalid: use a duration such as 10m, up to one week")),
                (var path, null) => Scenario.Parse(Path.GetFileName(InputFile.NameOf(path)), await InputFile.ReadAsync(path, cancellationToken)),
                _ => throw new UsageException("--for cannot be used with a scenario file: set durations in its steps"),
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
        var files = new Argument<string[]>("REPORT") { Description = "Output files of 'load run -o json' for different cluster sizes", Arity = ArgumentArity.OneOrMore };
        var picture = new Option<string>("--picture") { Description = "SVG file to write", HelpName = "FILE", DefaultValueFactory = _ => "curves.svg" };
        return new Command("draw", "Plot results by node count and report superlinear growth") { files, picture }.Runs(async (parsed, cancellationToken) =>
        {
            var curves = new Curves(parsed.GetRequiredValue(files).Select(Read));
            await File.WriteAllTextAsync(parsed.GetRequiredValue(picture), curves.ToSvg(), cancellationToken);
            LoadText.Write(curves.Superlinear());
            Console.Error.WriteLine($"Chart: {parsed.GetValue(picture)}");
            return ExitCode.Done;
        });

        static LoadReport Read(string path)
        {
            try
            {
                return JsonSerializer.Deserialize(InputFile.Read(path), LoadJson.Default.LoadReport) ?? throw new JsonException();
            }
            catch (JsonException e)
            {
                throw new ConfigurationException(
                    $"{InputFile.NameOf(path)}: line {(e.LineNumber ?? 0) + 1}: invalid or incomplete report: use the output of 'trireme load run -o json'", e);
            }
        }
    }
}
