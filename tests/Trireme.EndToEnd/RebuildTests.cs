using Trireme.TestKit;

namespace Trireme.EndToEnd;

[Collection<OwnLabs>]
public class RebuildTests
{
    private const string Name = "e2e-rebuild";

    [Fact]
    public async Task Up_in_a_checkout_moves_a_lab_and_its_image_to_a_new_build_and_keeps_its_data()
    {
        using var folder = new TempDirectory();
        var rebuilt = folder["build/trireme"];
        await Shell.RunAsync("cp", ["-rT", Path.GetDirectoryName(Repository.Executable)!, folder["build"]]);
        await File.AppendAllTextAsync(rebuilt, "changed", TestContext.Current.CancellationToken);
        await using var lab = await OwnLab.UpAsync(Name, "--servers", "1");
        await lab.KubectlAsync("create", "configmap", "kept");

        await UpAsync(rebuilt, launcher: "");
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
