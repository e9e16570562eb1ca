using Trireme.Cluster.Engines;
using Trireme.TestKit.Containerd;
using Trireme.TestKit.Engines;

namespace Trireme.Cluster.Tests.Engines;

public sealed class ContainerdDropInsTests
{
    private const string Handler = """
        version = 3
        [plugins."io.containerd.cri.v1.runtime".containerd.runtimes.second]
        runtime_type = "io.containerd.runc.v2"

        """;

    [Fact]
    public async Task A_bad_drop_in_leaves_containerd_with_the_last_good_one()
    {
        await using var containerd = await ContainerdProcess.StartAsync();
        var (machine, engines) = (containerd.Machine, await TestEngines.GetAsync());
        var token = TestContext.Current.CancellationToken;
        var restarts = 0;

        Assert.Null(await ApplyAsync(Handler));
        Assert.Null(await ApplyAsync(Handler));
        Assert.Contains("TOML", await ApplyAsync("[broken"));
        Assert.Contains("root must remain", await ApplyAsync($"version = 3\nroot = '{machine.Root}/other'"));
        Assert.Contains("absent is not installed", await ApplyAsync(Handler + "options.BinaryName = 'absent'"));
        Assert.Contains("cgroupfs", await ApplyAsync(Handler + "options.SystemdCgroup = true"));
        Assert.Contains("version 3", await ApplyAsync("version = 2"));
        Assert.Contains("version 3", await ApplyAsync("'version' = 2"));
        var swapped = $"version = 3\ngrpc.address = '{machine.Root}/s'\ndebug.address = '{machine.ContainerdSocket}'";
        Assert.Contains("address must remain", await ApplyAsync(swapped));
        Assert.Contains("misspelled", await ApplyAsync(Handler + "misspelled = 1"));
        Assert.Equal(1, restarts);

        const string FailsAtStart = "version = 3\nplugins.'io.containerd.cri.v1.images'.snapshotter = 'absent'";
        Assert.Contains("does not serve CRI", await ApplyAsync(FailsAtStart));
        await new ContainerdCheck(machine, engines, TimeProvider.System).WaitForCriAsync(token);
        Assert.Equal(Handler, await File.ReadAllTextAsync(Path.Combine(machine.ContainerdImports, "a.toml"), token));
        Assert.Contains("does not serve CRI", ContainerdDropIns.LastRejection(machine));

        Assert.Null(await ApplyAsync(Handler));
        Assert.Null(ContainerdDropIns.LastRejection(machine));

        Task<string?> ApplyAsync(string text)
        {
            PrivateFile.Write(Path.Combine(machine.ContainerdDropIns, "a.toml"), text);
            return new ContainerdDropIns(machine, engines, TimeProvider.System).ApplyAsync(_ => RestartAsync(), token);
        }

        Task RestartAsync()
        {
            restarts++;
            containerd.Kill();
            return containerd.StartProcessAsync();
        }
    }
}
