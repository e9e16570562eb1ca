using System.Diagnostics;
using System.Text.Json;

namespace Trireme.Repository.Tests;

/// <summary>The settings of the build, in a checkout of their own.</summary>
public sealed class BuildSettingsTests : IDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("trireme-settings-").FullName;

    [Theory]
    [InlineData("src", "", "true")]
    [InlineData("tests", "true", "")]
    public void What_a_project_is_does_not_depend_on_the_folders_above_the_checkout(string folder, string isTest, string isAot)
    {
        var root = Path.Combine(_home, "src", "tests", "trireme");
        var project = Path.Combine(Directory.CreateDirectory(Path.Combine(root, folder, "Some")).FullName, "Some.proj");
        File.WriteAllText(project, """<Project><Import Project="../Directory.Build.props" /></Project>""");
        foreach (var file in new[] { "Directory.Build.props", $"{folder}/Directory.Build.props" })
        {
            File.Copy(Path.Combine(Checkout.Root, file), Path.Combine(root, file));
        }

        using var process = Process.Start(new ProcessStartInfo("dotnet", ["msbuild", project, "-getProperty:IsTestProject,IsAotCompatible"]) { RedirectStandardOutput = true })!;
        using var answer = JsonDocument.Parse(process.StandardOutput.ReadToEnd());
        process.WaitForExit();

        Assert.Equal([isTest, isAot], answer.RootElement.GetProperty("Properties").EnumerateObject().Select(property => property.Value.GetString()));
    }

    public void Dispose() => Directory.Delete(_home, recursive: true);
}
