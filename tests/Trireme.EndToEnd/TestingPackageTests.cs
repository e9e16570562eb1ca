using System.IO.Compression;
using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;
using Trireme.EndToEnd.Pages;
using Trireme.EndToEnd.Tutorials;
using Trireme.TestKit;

namespace Trireme.EndToEnd;

/// <summary><c>Trireme.Testing</c> and its resource for Aspire as their users get them: packed, and restored into projects outside the checkout.</summary>
[Collection<Alone>]
public sealed class TestingPackageTests
{
    // Where the examples' pages look for the packages.
    private const string Feed = "artifacts/package/release";

    // The kind of record in a portable PDB that holds a file's text.
    private static readonly Guid s_embeddedSource = new("0E8A571B-6926-466E-B4AD-8AB04611F5FE");

    [Fact]
    public async Task The_examples_pass_their_tests_with_the_packages_alone()
    {
        using var folder = new TempDirectory();
        var examples = Path.Combine(Repository.Root, "examples");
        foreach (var file in Directory.GetFiles(examples, "*", SearchOption.AllDirectories).Select(f => Path.GetRelativePath(examples, f)).Where(f => !f.Split('/').Any(p => p is "bin" or "obj")))
        {
            var copy = Path.Combine(folder["examples"], file);
            Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            File.Copy(Path.Combine(examples, file), copy);
        }

        foreach (var project in new[] { "src/Trireme.Testing", "src/Trireme.Testing.Aspire" })
        {
            await DotnetAsync("pack", project, "-c", "Debug", "--no-build", "-p:BuildProjectReferences=false", "-o", folder[Feed]);
        }

        Assert.All(Directory.GetFiles(folder[Feed]), AssertSymbolsWithSources);

        // NuGet takes a version that it has once seen for the same ever after: these go into a cache of the test's own.
        var cache = (await DotnetAsync("nuget", "locals", "global-packages", "--list", "--force-english-output")).Split(": ", 2)[1].Trim();
        var own = $"-p:RestorePackagesPath={folder["packages"]} -p:RestoreAdditionalProjectFallbackFolders={(Directory.GetDirectories(cache, "trireme.testing*").Length > 0 ? "" : cache)}";
        await PageCommand.Of("examples/aspire/README.md", "dotnet tool install").TypeAsync(folder.Path);
        await PageCommand.Of("examples/aspire/README.md", "dotnet build").And($"--disable-build-servers {own}").TypeAsync(folder.Path);

        // Nothing is built again while the others run it.
        var xunit = PageCommand.Of("examples/operator/README.md", "dotnet run").And("--no-build").TypeAsync(folder.Path);
        var aspire = PageCommand.Of("examples/aspire/README.md", "dotnet run --no-build --project examples/aspire/Tests").TypeAsync(folder.Path);
        var (nunit, mstest) = (RunAsync("nunit", "WithNUnit"), RunAsync("mstest", "WithMSTest"));
        await Task.WhenAll(xunit, nunit, mstest, aspire);
        Assert.Contains("Total: 4, Errors: 0, Failed: 0", await xunit);
        Assert.Contains("succeeded: 1", await nunit);
        Assert.Contains("succeeded: 1", await mstest);
        Assert.Contains("Total: 3, Errors: 0, Failed: 0", await aspire);
        await FollowTutorialAsync(folder, cache);

        Task<string> RunAsync(string project, string name) => DotnetAsync(Path.Combine(folder["examples"], project, "bin", "Debug", "net11.0", name + ".dll"));
    }

    private static void AssertSymbolsWithSources(string package)
    {
        using var zip = ZipFile.OpenRead(package);
        var assemblies = zip.Entries.Where(e => e.FullName.StartsWith("lib/", StringComparison.Ordinal) && Path.GetExtension(e.Name) == ".dll").ToList();
        Assert.NotEmpty(assemblies);
        Assert.All(assemblies, entry =>
        {
            using var packed = entry.Open();
            using var bytes = new MemoryStream();
            packed.CopyTo(bytes);
            bytes.Position = 0;
            using var image = new PEReader(bytes);
            using var symbols = image.ReadEmbeddedPortablePdbDebugDirectoryData(image.ReadDebugDirectory().Single(e => e.Type == DebugDirectoryEntryType.EmbeddedPortablePdb));
            var pdb = symbols.GetMetadataReader();
            Assert.NotEmpty(pdb.Documents);
            Assert.Empty(pdb.Documents
                .Where(file => !pdb.GetCustomDebugInformation(file).Any(record => pdb.GetGuid(pdb.GetCustomDebugInformation(record).Kind) == s_embeddedSource))
                .Select(file => pdb.GetString(pdb.GetDocument(file).Name)));
        });
    }

    /// <summary>With the package that is made already: <c>eng/pack</c> would compile everything anew.</summary>
    private static Task<string> FollowTutorialAsync(TempDirectory folder, string cache) => Tutorial.Read("dotnet-operator.md")
        .With("eng/pack linux-x64\n", "").With("$checkout/artifacts/package/release", folder[Feed]).With("~/websites", folder["websites"])
        .FollowAsync($"""
            export NUGET_PACKAGES={folder["packages"]} NO_COLOR=1 MSBUILDDISABLENODEREUSE=1 UseSharedCompilation=false
            [ -d {cache}/trireme.testing ] || export NUGET_FALLBACK_PACKAGES={cache}
            """);

    private static Task<string> DotnetAsync(params string[] arguments) => Shell.RunAsync("dotnet", arguments, timeout: TimeSpan.FromMinutes(10));
}
