using System.Net;
using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Api.Documents;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Diagnostics;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Phases;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Recovery;
using Trireme.Cluster.Sections;
using Trireme.Cluster.Supervision;
using Trireme.Cluster.Upgrades;
using Trireme.Cluster.VirtualIp;
using Trireme.Primitives;

namespace Trireme.Cluster.Apply;

/// <summary>Serves one request of <c>cluster apply</c> on a host, with the phases of init and join.</summary>
public sealed class HostAgent(
    Func<IPAddress> defaultAddress,
    Action<string> say,
    ILoggerFactory loggers,
    TimeProvider time
)
{
    /// <param name="json">The request.</param>
    /// <param name="stop">Cancels it.</param>
    public async Task RunAsync(string json, CancellationToken stop)
    {
        var request = ConfigurationException.Reading("The request", () =>
            JsonSerializer.Deserialize(json, AgentJson.Default.AgentRequest)
        );
        if (request is not { DataDirectory: ['/', ..], Document: not null })
        {
            throw new PhaseException("This command is internal: use 'trireme cluster apply'");
        }

        var directory = new MachineDirectory(request.DataDirectory);
        var reply = request.Action switch
        {
            AgentAction.Inspect => new AgentReply
            {
                Machine = Inspect(directory, request.Document) with
                {
                    KnowsSections = true,
                    RestoresSites = true,
                    MissingCephPackages = CephPrograms.MissingPackages(),
                    MissingWitnessPackages = CephPrograms.MissingWitnessPackages(),
                    MissingMountPackages = CephPrograms.MissingMountPackages(hasNewKeys: false),
                },
            },
            AgentAction.ProbeVrrp => await ProbeVrrpAsync(directory, request, stop),
            AgentAction.Unset => Unset(directory, request.Values!.Keys),
            AgentAction.Init or AgentAction.Join => await SetUpAsync(directory, request, stop),
            AgentAction.FindBackup => new()
            {
                Backup = await FirstServerOf(request).FindAsync(directory, new($"{HostInstaller.Stage}/backup"), stop),
            },
            AgentAction.Restore => await RestoreAsync(directory, request, stop),
            _ => await AdministerAsync(directory, request, stop),
        };
        say(AgentReply.Prefix + JsonSerializer.Serialize(reply, AgentJson.Default.AgentReply));
    }

    // The last phases leave no trace on the disk that would show whether they have run.
    private static string PendingFile(MachineDirectory directory) => Path.Combine(directory.Root, "setup-pending");

    // It names the snapshot. It is not the file above, with which release 0.3.0 would create an empty cluster.
    private static string RestoringFile(MachineDirectory directory) => Path.Combine(directory.Root, "restore-pending");

    // These are for people who copy the output of init, and nobody has seen them.
    private static Task RevokeTokensAsync(PhaseContext context, CancellationToken stop)
    {
        var admin = new ServerAgent(context);
        return Task.WhenAll(
            admin.RevokeAsync(context.Token!.Id, stop),
            admin.RevokeAsync(context.ServerToken!.Id, stop)
        );
    }

    private FirstServer FirstServerOf(AgentRequest request) => new(request.Source!, request.Snapshot, say, time);

    private MachineFacts Inspect(MachineDirectory directory, string document)
    {
        var present = MachineConfig.TryLoad(directory);
        var wanted = Wanted(document, present);
        var binary = new MachinePrograms(directory).This;
        if (present is null)
        {
            // This refuses etcd data without a configuration, which must not pass for a blank host.
            _ = MachineSetup.ForInit(directory, wanted);
            return new(wanted.AdvertiseAddress.ToString(), binary, null) { UsesVrrp = !wanted.VirtualIPIsRouted };
        }

        var authorities = new[] { "ca.crt", "etcd/ca.crt" }
            .Select(name => Path.Combine(directory.Pki, name))
            .Where(File.Exists)
            .SelectMany(path => PemCertificates.Read(path, File.ReadAllText(path)))
            .Select(certificate => CertificateInspection.PublicKeyHash(certificate));
        var hasStarted = present.Role switch
        {
            MachineRole.Server => present.Components.Contains(MachineComponents.Scheduler),
            MachineRole.Worker => present.Components.Contains(MachineComponents.Kubelet),
            _ => present.StandsBy || present.Components.Contains(MachineComponents.Etcd),
        };
        var restoring = File.Exists(RestoringFile(directory)) ? File.ReadAllText(RestoringFile(directory)) : null;
        var isPending = restoring is not null || File.Exists(PendingFile(directory));
        if (present.CreatedCluster && !hasStarted && !isPending)
        {
            // Finishing a restore as if it were an init would start an empty cluster.
            throw new PhaseException(
                "an init, restore or migrate by hand is unfinished: repeat it, or run 'trireme reset'"
            );
        }

        var member = new MemberFacts(present.Name, present.Role, [.. authorities])
        {
            CreatedCluster = present.CreatedCluster,
            IsIncomplete = !hasStarted || isPending,
            Restoring = restoring,
            HasServerKeys = File.Exists(Path.Combine(directory.Pki, "ca.key")),
            DifferingSettings = DifferingSettings(present, document),
            OwnSettings = OwnSettings.Read(directory).Values,
            Files = FileDigests(directory),
        };
        return new(present.AdvertiseAddress.ToString(), binary, member) { UsesVrrp = !present.VirtualIPIsRouted };
    }

    private async Task<AgentReply> ProbeVrrpAsync(
        MachineDirectory directory,
        AgentRequest request,
        CancellationToken stop
    )
    {
        var own = (MachineConfig.TryLoad(directory) ?? Wanted(request.Document, null)).AdvertiseAddress;
        var peers = request.Machines.Select(IPAddress.Parse);

        // Long enough for the slowest host to start this program.
        var silent = await VrrpProbe.FindSilentAsync(own, peers, TimeSpan.FromSeconds(20), time, stop);
        return new() { SilentPeers = silent.ConvertAll(address => address.ToString()) };
    }

    internal static Dictionary<string, string> FileDigests(MachineDirectory directory) =>
        LiveState
            .SharedSettingsOf(directory)
            .Where(setting => ClusterSetting.Find(setting.Key)!.Kind == SettingKind.File)
            .ToDictionary(file => file.Key, file => FileKey.Digest(file.Value));

    /// <summary>Removes lines from <c>config.yaml</c>, where setup wrote the host's settings.</summary>
    internal static AgentReply Unset(MachineDirectory directory, IEnumerable<string> keys)
    {
        using var held = MachineFiles.Lock(directory);
        var files = MachineFiles.Read(directory);
        files.Settings.RemoveAll(keys.Contains);
        files.Write();
        return new();
    }

    // Compared after parsing, so that a default or another spelling is no change.
    internal static List<string> DifferingSettings(MachineConfig present, string document)
    {
        var current = YamlDocuments.ParseSettings(present.ToYaml());
        var merged = current.Clone();
        var given = ((ApiObject)ApiNode.Parse(document)).Where(field => field.Key is not ("name" or "role")).ToList();
        given.RemoveAll(field => field.Key == "advertiseAddress" && field.Value.AsString() == "");
        given.ForEach(field => merged.Set(field.Key, field.Value));
        var wanted = YamlDocuments.ParseSettings(
            MachineConfig.Parse(YamlDocuments.ToYaml(merged), "settings").ToYaml()
        );
        return [.. given.Select(field => field.Key).Where(key => current.GetString(key) != wanted.GetString(key))];
    }

    private MachineConfig Wanted(string document, MachineConfig? present)
    {
        var given = MachineConfig.ParseWishes(document, "settings");
        var hasAddress = !given.AdvertiseAddress.Equals(IPAddress.None);
        return given with
        {
            AdvertiseAddress = hasAddress ? given.AdvertiseAddress : present?.AdvertiseAddress ?? defaultAddress(),
            EngineFolder = given.EngineFolder ?? EngineFolder.Given(),
        };
    }

    private async Task<AgentReply> SetUpAsync(MachineDirectory directory, AgentRequest request, CancellationToken stop)
    {
        var wanted = Wanted(request.Document, MachineConfig.TryLoad(directory))
            .WithProxyFrom(Environment.GetEnvironmentVariable);
        var isInit = request.Action == AgentAction.Init;
        var config = isInit
            ? MachineSetup.ForInit(directory, wanted with { CreatedCluster = true })
            : MachineSetup.ForJoin(directory, wanted);
        var invitation = request.Invitation;
        using var context = new PhaseContext(directory, config, loggers, time)
        {
            Say = say,
            Servers = invitation?.Servers ?? [],
            AuthorityPins = invitation is null ? [] : [invitation.CaHash],
            Token = BootstrapToken.TryParse(invitation?.Token ?? "", out var token) ? token : null,
            CertificateKey = CertificateKey.TryParse(invitation?.CertificateKey ?? "", out var key) ? key : null,
        };
        var init = config.ExternalEtcd.IsUsed ? Workflows.InitExternal : Workflows.Init;
        var stages = isInit ? init : Workflows.Join(config.Role);
        var wasBlank = MachineSetup.IsBlank(directory);
        try
        {
            // The first stage is preflight, which must see the directory as it was.
            await PhaseRunner.RunAsync([stages[0]], context, dryRun: false, stop);
            MachineIdentity.EnsureId(directory);
            PrivateFile.Write(PendingFile(directory), "", durable: true);
            await PhaseRunner.RunAsync([.. stages.Skip(1)], context, dryRun: false, stop);
        }
        catch when (wasBlank && !File.Exists(directory.Config))
        {
            MachineSetup.Forget(directory);
            throw;
        }

        await (isInit ? RevokeTokensAsync(context, stop) : Task.CompletedTask);
        File.Delete(PendingFile(directory));
        return new();
    }

    private async Task<AgentReply> RestoreAsync(
        MachineDirectory directory,
        AgentRequest request,
        CancellationToken stop
    )
    {
        var (present, server) = (MachineConfig.TryLoad(directory), FirstServerOf(request));
        var wanted = Wanted(request.Document, present).WithProxyFrom(Environment.GetEnvironmentVariable);
        var wasBlank = MachineSetup.IsBlank(directory);
        MachineSetup.EnsureRestorable(directory, present);
        try
        {
            using var snapshot = await server.OpenAsync(directory, stop);
            using var context = new PhaseContext(
                directory,
                present ?? FirstServer.ConfigOf(wanted, snapshot.Manifest.Settings),
                loggers,
                time
            )
            {
                Say = say,
            };
            PrivateFile.Write(RestoringFile(directory), snapshot.Name, durable: true);
            await PhaseRunner.RunAsync(server.Stages(snapshot, directory), context, dryRun: false, stop);
            await RevokeTokensAsync(context, stop);
        }
        catch when (wasBlank && !File.Exists(directory.Config))
        {
            MachineSetup.Forget(directory);
            throw;
        }

        File.Delete(RestoringFile(directory));
        return new();
    }

    private async Task<AgentReply> AdministerAsync(
        MachineDirectory directory,
        AgentRequest request,
        CancellationToken stop
    )
    {
        var config = MachineConfig.TryLoad(directory)
            ?? throw new PhaseException($"No machine is set up in {directory.Root}");
        using var context = new PhaseContext(directory, config, loggers, time)
        {
            Say = say,
            Member = request.Machines is [var name] ? name : null,
        };
        return await new ServerAgent(context).RunAsync(request, stop);
    }
}
