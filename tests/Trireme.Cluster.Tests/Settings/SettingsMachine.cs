using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Cluster.Settings;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Settings;

/// <summary>A machine's data directory, with components that record what is asked of them.</summary>
internal sealed class SettingsMachine : ISettingsTarget, IDisposable
{
    private readonly TempDirectory _temporary = new();

    public SettingsMachine(MachineRole role = MachineRole.Server, string? httpProxy = null)
    {
        Directory = new(_temporary["machine"]);
        new MachineConfig
        {
            Name = "a",
            Role = role,
            AdvertiseAddress = IPAddress.Parse("10.0.0.1"),
            CreatedCluster = role == MachineRole.Server,
            SnapshotKeep = "5",
            HttpProxy = httpProxy,
        }.Save(Directory);
        Local.Join(SettingsRevision.Initial);
    }

    public MachineDirectory Directory { get; }

    public LocalSettings Local => new(Directory);

    public SettingsApplier Applier => new(Local, this, NullLogger.Instance);

    public MachineConfig Config => Local.Config;

    public List<string> Restarted { get; } = [];

    public string? Expected { get; private set; }

    public bool FailsHealthCheck { get; set; }

    public string ConfigText
    {
        get => File.ReadAllText(Directory.Config);
        set => File.WriteAllText(Directory.Config, value);
    }

    public string? Policy
    {
        get => File.Exists(Directory.AuditPolicy) ? File.ReadAllText(Directory.AuditPolicy) : null;
        set => File.WriteAllText(Directory.AuditPolicy, value);
    }

    public SettingsProposal Propose(string yaml) =>
        SettingsProposal.Merge(Local.Load().Revision, SettingsDocument.Parse(yaml, "input", ""), Config, Local);

    public async Task<SettingsRevision> SetAsync(string yaml)
    {
        var revision = Propose(yaml).To;
        Assert.Null(await ApplyAsync(revision));
        return revision;
    }

    public Task<string?> ApplyAsync(SettingsRevision revision) =>
        Applier.ApplyAsync(revision, TestContext.Current.CancellationToken);

    public Task CheckAsync(SettingsPlan plan, CancellationToken cancellationToken) => Task.CompletedTask;

    public Task ExpectVirtualIPAsync(MachineConfig? next, bool isCommitted, CancellationToken cancellationToken)
    {
        Expected = $"{next?.VirtualIP} {(isCommitted ? "committed" : "pending")}";
        return Task.CompletedTask;
    }

    public Task ActivateAsync(IReadOnlyList<ClusterSetting> changed, bool isUndo, CancellationToken cancellationToken)
    {
        Restarted.AddRange(changed.SelectMany(setting => setting.Restarts).Distinct());
        return FailsHealthCheck && !isUndo ? throw new PhaseException("unhealthy") : Task.CompletedTask;
    }

    public void Dispose() => _temporary.Dispose();
}
