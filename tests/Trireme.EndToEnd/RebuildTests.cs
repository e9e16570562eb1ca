using Trireme.TestKit;

namespace Trireme.EndToEnd;

[Collection<OwnLabs>]
public sealed class RebuildTests : IDisposable
{
    private const string Name = "e2e-rebuild";

    private readonly DirectoryInfo _build = Directory.CreateDirectory(Path.Combine(Repository.Root, "artifacts", Name));

    public void Dispose() => _build.Delete(recursive: true);

    [Fact]
    public async Task Up_in_a_checkout_moves_a_lab_and_its_image_to_a_new_build_and_keeps_its_data()
    {
        using var folder = new TempDirectory();
        var rebuilt = Path.Combine(_build.FullName, "trireme");
        await Shell.RunAsync("cp", ["-rT", Path.GetDirectoryName(Repository.Executable)!, _build.FullName]);
        await File.AppendAllTextAsync(rebuilt, "changed", TestContext.Current.CancellationToken);
        await using var lab = await OwnLab.UpAsync(Name, "--servers", "1");
        await lab.KubectlAsync("create", "configmap", "kept");

        // Neither another checkout nor an installed binary restarts the lab.
        await Shell.RunAsync("cp", ["-rT", _build.FullName, folder["build"]]);
        Assert.Contains("keep their binary", await UpAsync(folder["build/trireme"], launcher: "./trireme"));
        await UpAsync(rebuilt, launcher: "");

        // Without a record, the lab may be anyone's.
        var record = lab.PathOn("server-1", "../../build");
        File.Move(record, folder["record"]);
        Assert.Contains("keep their binary", await UpAsync(rebuilt, launcher: "./trireme"));
        File.Move(folder["record"], record);
        Assert.Equal(Repository.Executable, await lab.ProgramOfAsync("server-1", "apiserver"));

        Assert.Contains("new build", await UpAsync(rebuilt, launcher: "./trireme"));
        Assert.Equal(rebuilt, await lab.ProgramOfAsync("server-1", "apiserver"));
        await lab.KubectlAsync("get", "configmap", "kept");
        await LabFixture.EventuallyAsync("cluster DNS runs the new build", TimeSpan.FromMinutes(3), async () =>
        {
            const string Compare = "cmp \"$0\" /proc/$(pgrep -nf '^/usr/local/bin/trireme dns')/exe";
            var result = await lab.ExecAsync("server-1", "sh", "-c", Compare, rebuilt);
            return (result.ExitCode == 0, result.ToString());
        });

        Assert.DoesNotContain("new build", await UpAsync(rebuilt, launcher: "./trireme"));
    }

    private static Task<string> UpAsync(string binary, string launcher) =>
        Shell.RunAsync(
            binary,
            ["up", "--name", Name, "--no-install"],
            new Dictionary<string, string> { ["TRIREME_COMMAND"] = launcher }
        );
}
