using System.Text.Json;

namespace Trireme.EndToEnd;

/// <summary>The engines in use after <c>up</c>.</summary>
public class EngineTests(LabFixture lab)
{
    [Fact]
    public async Task Machines_run_the_engines_that_Trireme_has_brought_whatever_the_system_has()
    {
        using var verified = JsonDocument.Parse(await LabFixture.TriremeAsync("engines", "verify", "-o", "json"));
        var engines = verified.RootElement.GetProperty("engines").EnumerateArray().ToList();
        Assert.All(engines, e => Assert.True(e.GetProperty("own").GetBoolean() && e.GetProperty("defects").GetArrayLength() == 0, e.GetRawText()));

        string Version(string engine) => engines.Single(e => e.GetProperty("name").GetString() == engine).GetProperty("version").GetString()!;

        // A member that another test has killed says its version again when it is back.
        await LabFixture.StatusAsync(
            $"every member runs etcd {Version("etcd")}",
            status => status.GetProperty("members").EnumerateArray().Select(m => m.GetProperty("version").GetString()).SequenceEqual(Enumerable.Repeat(Version("etcd"), 3)));
        var runtimes = await lab.KubectlAsync("get", "nodes", "-o", "jsonpath={.items[*].status.nodeInfo.containerRuntimeVersion}");
        Assert.All(runtimes.Split(' '), r => Assert.StartsWith($"containerd://{Version("containerd")}", r, StringComparison.Ordinal));
    }
}
