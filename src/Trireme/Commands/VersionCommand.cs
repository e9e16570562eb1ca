using System.CommandLine;
using System.Text.Json;
using Spectre.Console;
using Trireme.Output;
using Trireme.Packaging;

namespace Trireme.Commands;

/// <summary><c>trireme version</c>: what this program is made of. It asks no cluster and looks at no machine.</summary>
internal static class VersionCommand
{
    public static Command Create()
    {
        var output = ScriptOutput.Flag("cyclonedx", "licenses");
        output.Description = "table is for people, json and yaml for scripts, cyclonedx is a software bill of materials, licenses has the texts of all licences";
        return new Command("version", "Say which version this program is, and what it is made of") { output }.Runs((parsed, _) =>
        {
            var parts = Parts.Read();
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
        var packages = Tables.Create("INSIDE", "VERSION", "LICENCE");
        foreach (var package in parts.Packages)
        {
            packages.AddRow(package.Name, package.Version, package.License);
        }

        AnsiConsole.Write(packages);
        var engines = Tables.Create("FETCHED", "VERSIONS", "LICENCE");
        foreach (var engine in parts.Engines)
        {
            engines.AddRow(engine.Name, $"from {engine.Minimum}, below {engine.Below}", engine.License);
        }

        AnsiConsole.Write(engines);
        Console.WriteLine("'trireme engines list' says which engines this machine has.");
    }
}
