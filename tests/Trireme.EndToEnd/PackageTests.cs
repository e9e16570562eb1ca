namespace Trireme.EndToEnd;

/// <summary>The Debian package holds a program that runs, and does not leave a machine of a cluster without it.</summary>
[Collection<OwnLabs>]
public class PackageTests
{
    [Fact]
    public async Task The_package_brings_the_program_and_refuses_to_go_while_the_machine_is_in_a_cluster()
    {
        var package = (await Shell.RunAsync(Path.Combine(Repository.Root, "eng", "deb"), [])).Trim();
        var folder = Directory.CreateTempSubdirectory("trireme-deb-");
        try
        {
            await Shell.RunAsync("dpkg-deb", ["--raw-extract", package, folder.FullName]);
            Assert.Equal(await Shell.RunAsync(Repository.Program, ["--version"]), await Shell.RunAsync(Path.Combine(folder.FullName, "usr/bin/trireme"), ["--version"]));

            var script = await File.ReadAllTextAsync(Path.Combine(folder.FullName, "DEBIAN/prerm"), TestContext.Current.CancellationToken);
            var machine = Path.Combine(folder.FullName, "config.yaml");
            await File.WriteAllTextAsync(machine, "", TestContext.Current.CancellationToken);
            string[] remove = ["-c", script.Replace("/var/lib/trireme/config.yaml", machine, StringComparison.Ordinal), "sh", "remove"];
            var refused = await Shell.TryAsync("sh", remove);
            Assert.Equal(1, refused.ExitCode);
            Assert.Contains("trireme reset", refused.Errors, StringComparison.Ordinal);
            File.Delete(machine);
            await Shell.RunAsync("sh", remove);
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }
}
