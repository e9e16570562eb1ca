using System.Security.Cryptography;
using System.Text.Json;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Cluster.Apply;
using Trireme.Cluster.Diagnostics;
using Trireme.Cluster.Members;
using Trireme.Cluster.Packaging;
using Trireme.Cluster.Sections;
using Trireme.Cluster.Tests.Settings;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Apply;

/// <summary>A real API server and the data directory of the server "a". Files are applied without ssh.</summary>
internal sealed class FileCluster : IAsyncDisposable
{
    public const string Host = "{name: a, role: server, ssh: a}";

    private FileCluster() { }

    public TestApi Api { get; } = new();

    public SettingsMachine Machine { get; } = new();

    public SectionContext Context => new(Api, Machine.Directory, TimeProvider.System, _ => { });

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    public static async Task<FileCluster> StartAsync()
    {
        var cluster = new FileCluster();
        await FailoverSection.SetAsync(cluster.Api, FailoverSwitch.All.Select(setting => (setting, true)), Stop);
        MachineConfig.Update(cluster.Machine.Directory, config => config.WithValues([new("snapshotKeep", "")]));
        return cluster;
    }

    public static ClusterFile Read(string body, string hosts = Host, string name = "shop") =>
        ClusterFileReader.Read(
            $"apiVersion: trireme.dev/v1alpha2\nkind: Cluster\nname: {name}\nrelease: r\nhosts: [{hosts}]\n{body}",
            "cluster.yaml",
            "/base"
        );

    public static ReleaseKey NewKey()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        return ReleaseKey.Parse(key.ExportSubjectPublicKeyInfoPem(), "test");
    }

    public static string Quoted(ReleaseKey key) => $"\"{key.Pem.Replace("\n", "\\n", StringComparison.Ordinal)}\"";

    public Task<LiveState> ReadAsync() => LiveState.ReadAsync(Context, Stop);

    /// <summary>What the workstation would learn. The state passes through the agent's JSON.</summary>
    public async Task<ApplyFacts> GatherAsync(ClusterFile file, bool keepRemoved = false, string? signer = null)
    {
        var reply = new AgentReply { Cluster = new("id", [new("a", "10.0.0.1", true)]) { State = await ReadAsync() } };
        var json = JsonSerializer.Serialize(reply, AgentJson.Default.AgentReply);
        var spec = file.Hosts.Single(host => host.Name == "a");
        var member = new MemberFacts("a", MachineRole.Server, ["ca"])
        {
            HasServerKeys = true,
            DifferingSettings = HostAgent.DifferingSettings(Machine.Config, file.MachineDocument(spec)),
            OwnSettings = OwnSettings.Read(Machine.Directory).Values,
            Files = HostAgent.FileDigests(Machine.Directory),
        };
        var machine = new MachineFacts("10.0.0.1", null!, member) { KnowsSections = true };
        var facts = new ApplyFacts(file, new("/kubeconfig") { KeepRemoved = keepRemoved }, [new(spec, machine)])
        {
            Cluster = JsonSerializer.Deserialize(json, AgentJson.Default.AgentReply)!.Cluster,
            Signer = signer,
        };
        var preview = Machine.Propose(FactGatherer.SettingsInput(facts.SettingsToApply())).Changes;
        return facts with
        {
            SettingChanges = [.. preview.Select(change => new ConfigOutputChange(change.Key, change.From, change.To))],
        };
    }

    public async Task<ApplyPlan> PlanAsync(ClusterFile file) => ApplyPlanner.Plan(await GatherAsync(file));

    /// <summary>Applies a file, checks that a repeat plans nothing, and returns the first plan.</summary>
    public async Task<ApplyPlan> ApplyAsync(ClusterFile file, bool keepRemoved = false, string? signer = null)
    {
        var facts = await GatherAsync(file, keepRemoved, signer);
        var (plan, diff) = (ApplyPlanner.Plan(facts), facts.Diff());
        Assert.Empty(plan.Problems);
        await ConfigureAsync(facts.SettingsToApply());
        await ClusterApply.InheritAsync(
            "a",
            OwnSettings
                .Read(Machine.Directory)
                .Values.Where(own => diff.Resets.Any(reset => reset.Key == $"{own.Key}@a"))
                .ToDictionary(),
            ConfigureAsync,
            values => Task.FromResult(HostAgent.Unset(Machine.Directory, values.Keys))
        );
        await LiveState.UpdateAsync(Context, diff.SectionUpdates(), Stop);
        await LiveState.RecordAsync(Context, diff.Result(), Stop);
        Assert.Empty(ApplyPlanner.Plan(await GatherAsync(file, signer: signer)).Steps);
        return plan;
    }

    public async Task<ExportedCluster> ExportAsync(ExportOptions? options = null)
    {
        var live = await ReadAsync();
        foreach (var (key, value) in OwnSettings.Read(Machine.Directory).Values)
        {
            live.Values[$"{key}@a"] = value;
        }

        return new ClusterFileWriter(live, options ?? new()).Write([new("a", MachineRole.Server, "10.0.0.1", null)]);
    }

    /// <summary>Enables storage, and publishes disks as the storage agent of "a" would.</summary>
    public async Task ReportDisksAsync(params DiskReport[] disks)
    {
        await StorageRecords.UpdateAsync(Api, requests => requests, Stop);
        var report = new NodeReport("id", "token", "10.0.0.1", [], disks, []) { MemoryBytes = 2L << 30 };
        var json = JsonSerializer.Serialize(report, MembersJson.Default.NodeReport);
        Api.Seed(
            new Node
            {
                Metadata = new()
                {
                    Name = "a",
                    Annotations = new() { [StorageRecords.ReportAnnotation] = json },
                },
            }
        );
    }

    public async ValueTask DisposeAsync()
    {
        Machine.Dispose();
        await Api.DisposeAsync();
    }

    private Task ConfigureAsync(IEnumerable<KeyValuePair<string, string>> values) =>
        Machine.SetAsync(FactGatherer.SettingsInput(values));
}
