using System.Text.Json;
using Trireme.Audit.Machines;
using Trireme.Primitives.Processes;
using Trireme.TestKit;

namespace Trireme.Tests.Commands;

/// <summary>What the binary says of its own runtime, whichever SDK has built it, and of its engines.</summary>
public sealed class KnownFlawsTests : IDisposable
{
    private readonly TempDirectory _folder = new();

    [Theory]
    [InlineData("engines", "list")]
    [InlineData("packaging", "advisories")]
    public async Task The_runtimes_advisories_are_dated_warnings_and_no_failure(params string[] command)
    {
        var output = await RunAsync(command);

        Assert.Contains($"after {KnownDefects.AsOf:O}", output, StringComparison.Ordinal);
        Assert.All(KnownDefects.RuntimeAdvisories, advisory =>
            Assert.Equal(
                advisory.Affects(Environment.Version),
                output.Contains(advisory.Source, StringComparison.Ordinal)
            )
        );
    }

    [Fact]
    public async Task An_engines_advisories_are_listed_apart_from_its_defects()
    {
        File.WriteAllText(_folder["etcd.sh"], "#!/bin/sh\necho 'etcd Version: 3.5.30'\n");
        var install = new ChildProcess("install", [_folder["etcd.sh"], _folder["etcd"]], Eventually.Limit);
        Assert.Null((await install.RunAsync(TestContext.Current.CancellationToken)).Error);

        var report = JsonElement.Parse(await RunAsync("engines", "list", "-o", "json"));

        var etcd = report.GetProperty("engines")[0];
        Assert.Equal(0, etcd.GetProperty("defects").GetArrayLength());
        Assert.Equal("3.5.33", etcd.GetProperty("advisories")[0].GetProperty("mendedIn")[0].GetString());
        Assert.Equal($"{Environment.Version}", report.GetProperty("runtime").GetProperty("version").GetString());
        Assert.Equal($"{KnownDefects.AsOf:O}", report.GetProperty("advisoriesAsOf").GetString());
    }

    [Theory]
    [InlineData("2.1.9", true)]
    [InlineData("2.3.7", false)]
    public async Task Check_warns_of_a_flawed_version_and_still_succeeds(string version, bool isFlawed)
    {
        File.WriteAllText(
            _folder["node.yaml"],
            $$"""
            apiVersion: v1
            kind: Node
            metadata: {name: a}
            status: {nodeInfo: {containerRuntimeVersion: "containerd://{{version}}"} }
            """
        );

        var output = await RunAsync("check", "-f", _folder["node.yaml"], "--ignore", "node-down,one-zone");

        var line = $"Known flaw (as of {KnownDefects.AsOf:O}): containerd {version}: a crafted image can stall";
        Assert.Equal(isFlawed, output.Contains(line, StringComparison.Ordinal));
    }

    public void Dispose() => _folder.Dispose();

    private async Task<string> RunAsync(params string[] arguments)
    {
        var command = Cli.Command(
            arguments[0] == "engines" ? [.. arguments, "--data-dir", _folder["data"]] : arguments
        );
        command.Environment["NO_COLOR"] = "1";
        command.Environment["TRIREME_ENGINES"] = _folder["engines"];
        command.Environment["PATH"] = $"{_folder.Path}:{Environment.GetEnvironmentVariable("PATH")}";
        var result = await command.RunAsync(TestContext.Current.CancellationToken);
        Assert.Null(result.Error);
        return result.Output;
    }
}
