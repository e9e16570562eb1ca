using System.CommandLine;
using System.Text.Json;
using Spectre.Console;
using Trireme.Cluster.Engines;
using Trireme.Output;
using Trireme.Packaging;

namespace Trireme.Commands;

/// <summary><c>trireme version</c>: what this program is made of. It asks no cluster and looks at no machine.</summary>
internal static class VersionCommand
{
    public static Command Create()
    {
        var output = ScriptOutput.Flag("cyclonedx", "licenses");
        output.Description = "Output format; cyclonedx prints a software bill of materials, licenses the licence texts";
        return new Command("version", "Show the version and dependencies") { output }.Runs((parsed, _) =>
        {
            var parts = Parts.Read(EngineBundle.Own()?.Set);
            switch (parsed.GetRequiredValue(output))
            {
                case "table":
                    WriteTables(parts);
                    break;
                case "cyclonedx":
                    Console.WriteLine(CycloneDx.Of(parts));
                    break;
                case "licenses":
                    Console.Write(parts.Notices());
                    break;
                case var format:
                    ScriptOutput.Write(JsonSerializer.Serialize(parts, PartsJson.Default.Parts), format);
                    break;
            }

            return Task.FromResult(ExitCode.Done);
        });
    }

    private static void WriteTables(Parts parts)
    {
        Console.WriteLine($"Trireme {parts.Version} for linux/{parts.Architecture}, Kubernetes {parts.Kubernetes}, {Parts.License}{(parts.Commit is null ? "" : ", commit " + parts.Commit)}");
        var packages = Tables.Create("BUILT IN", "VERSION", "LICENCE");
        foreach (var package in parts.Packages)
        {
            packages.AddRow(package.Name, package.Version, package.License);
        }

        AnsiConsole.Write(packages);
        var engines = Tables.Create("ENGINE", "BUNDLED", "SUPPORTED", "LICENCE");
        foreach (var engine in parts.Engines)
        {
            engines.AddRow(engine.Name, Markup.Escape(engine.Bundled?.Version ?? "-"), $">= {engine.Minimum}, < {engine.Below}", engine.License);
        }

        AnsiConsole.Write(engines);
        Console.WriteLine("Run 'trireme engines list' for the versions installed on this machine.");
    }
}
