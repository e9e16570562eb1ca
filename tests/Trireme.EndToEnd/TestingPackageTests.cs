using Trireme.EndToEnd.Tutorials;
using Trireme.TestKit;

namespace Trireme.EndToEnd;

/// <summary><c>Trireme.Testing</c> as its users get it: packed, and restored into a project outside the checkout.</summary>
[Collection<Alone>]
public sealed class TestingPackageTests
{
    [Fact]
    public async Task The_example_operator_passes_its_tests_with_the_package_alone()
    {
        using var folder = new TempDirectory();
        var project = Directory.CreateDirectory(folder["operator"]).FullName;
        foreach (var file in Directory.GetFiles(Path.Combine(Repository.Root, "examples", "operator")))
        {
            File.Copy(file, Path.Combine(project, Path.GetFileName(file)));
        }

        await DotnetAsync("pack", "src/Trireme.Testing", "-c", "Debug", "--no-build", "-p:BuildProjectReferences=false", "-o", folder["feed"]);

        // NuGet takes a version that it has once seen for the same ever after: this one goes into a cache of the test's own.
        var cache = (await DotnetAsync("nuget", "locals", "global-packages", "--list", "--force-english-output")).Split(": ", 2)[1].Trim();
        await DotnetAsync(
            "build", project, "-o", folder["out"], "--disable-build-servers", "-p:RestoreAdditionalProjectSources=" + folder["feed"], "-p:RestorePackagesPath=" + folder["packages"],
            "-p:RestoreAdditionalProjectFallbackFolders=" + (Directory.Exists(Path.Combine(cache, "trireme.testing")) ? "" : cache));

        Assert.Contains("Total: 3, Errors: 0, Failed: 0", await DotnetAsync(Path.Combine(folder["out"], "Operator.dll"), "-noColor"));
        await FollowTutorialAsync(folder, cache);
    }

    /// <summary>With the package that is made already: <c>eng/pack</c> would compile everything anew.</summary>
    private static Task<string> FollowTutorialAsync(TempDirectory folder, string cache) => Tutorial.Read("dotnet-operator.md")
        .With("eng/pack linux-x64\n", "").With("$checkout/artifacts/package/release", folder["feed"]).With("~/websites", folder["websites"])
        .FollowAsync($"""
            export NUGET_PACKAGES={folder["packages"]} NO_COLOR=1 MSBUILDDISABLENODEREUSE=1 UseSharedCompilation=false
            [ -d {cache}/trireme.testing ] || export NUGET_FALLBACK_PACKAGES={cache}
            """);

    private static Task<string> DotnetAsync(params string[] arguments) => Shell.RunAsync("dotnet", arguments, timeout: TimeSpan.FromMinutes(10));
}
