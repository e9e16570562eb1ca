using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Diagnostics;
using Trireme.Cluster.Sections;
using Trireme.Cluster.Settings;
using Trireme.Primitives;

namespace Trireme.Cluster.Apply;

/// <summary>Describes a running cluster as a file, from one of its servers. It changes nothing.</summary>
public sealed class ClusterExport(SectionContext context)
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(15);

    private readonly List<string> _warnings = [];

    public async Task<ExportedCluster> RunAsync(ExportOptions options, CancellationToken stop)
    {
        var (client, directory, time) = (context.Client, context.Directory, context.Time);
        var config = new LocalSettings(directory).Config;
        var live = await ReadinessWait.ForCommand(time).ReadAsync(token => LiveState.ReadAsync(context, token), stop);
        var admin = new SettingsAdmin(directory, client, time);
        var members = await admin.MachinesAsync((await admin.ReadAsync(stop)).Current, stop);
        var known = await KnownMachine.ListAsync(directory, config, client, time, stop);
        var nodes = (await client.ListAsync<Node>(null, null, stop)).Items;

        using var supervisors = new MachineClient(directory, time);
        var machines = new List<ExportedMachine>();
        var asked = members.Select(member => (member, Address: AddressOf(member.Name))).ToList();
        var answers = asked.ConvertAll(entry =>
            entry.member.Name == config.Name
                ? Task.FromResult(OwnSettings.Read(directory))
                : AskAsync(supervisors, entry.Address, stop)
        );
        foreach (var ((member, address), answer) in asked.Zip(answers))
        {
            var own = await OrElseAsync(answer, member.Name, address);
            foreach (var (key, value) in own.Values)
            {
                live.Values[$"{key}@{member.Name}"] = value;
            }

            _warnings.AddRange(
                own.OtherFiles.Select(file =>
                    $"{file} on {member.Name} is not exported: copy it to a new host yourself"
                )
            );
            var hasOwnDirectory = own.DataDirectory.Length > 0 && !context.IsLab;
            machines.Add(new(member.Name, member.Role, address, hasOwnDirectory ? own.DataDirectory : null));
        }

        _warnings.AddRange(Omissions(live, members, config.Name));

        // That ConfigMap then belongs to the user's own CoreDNS.
        if (!config.Runs(BuiltIn.Dns))
        {
            live.Values.Keys.Where(DnsSection.Kubeadm.Has).ToList().ForEach(key => live.Values.Remove(key));
        }

        var exported = new ClusterFileWriter(live, options).Write(machines);
        try
        {
            _ = ClusterFileReader.Read(exported.Yaml, "the file", "/", skipSecrets: true);
        }
        catch (ConfigurationException e)
        {
            _warnings.Add(e.Message);
        }

        return exported with
        {
            Warnings = _warnings,
        };

        string AddressOf(string name) => known.FirstOrDefault(machine => machine.Name == name)?.Address ?? "";

        async Task<OwnSettings> OrElseAsync(Task<OwnSettings> answer, string name, string address)
        {
            try
            {
                return await answer;
            }
            catch (Exception e) when (ExpectedFailure.Is(e))
            {
                _warnings.Add($"{name} is down or runs an older version, so its own config.yaml is not exported");
                var labels = nodes.Find(node => node.Metadata.Name == name)?.Metadata.Labels;
                var zone = labels?.GetValueOrDefault(WellKnownLabels.Zone) ?? "";
                return new("", new() { ["advertiseAddress"] = address, ["zone"] = zone });
            }
        }
    }

    /// <summary>A file has one value for each cluster setting, so it cannot describe a machine that differs.</summary>
    internal static IEnumerable<string> Omissions(LiveState live, IReadOnlyList<MachineSettings> members, string self)
    {
        var overridden = members
            .SelectMany(member => member.Overrides)
            .Distinct()
            .Where(key => ClusterSetting.Find(key)?.Kind is SettingKind.Cluster or SettingKind.File);
        foreach (var key in overridden.Order(StringComparer.Ordinal))
        {
            var isLocal =
                !live.RolledOut.Contains(key)
                && members.Any(member => member.Name == self && member.Overrides.Contains(key));
            var others = members
                .Where(member =>
                    ClusterSetting.Find(key)!.IsSentTo(member.Role) && member.Overrides.Contains(key) != isLocal
                )
                .Select(member => member.Name)
                .ToList();
            if (others.Count > 0)
            {
                var names = string.Join(", ", others);
                yield return isLocal
                    ? $"{key} was set by hand on {self}, but not on {names}: applying the file sets it there too"
                    : $"the file does not describe the {key} that was set by hand on {names}";
            }
        }

        var unknown = live.Values.Keys.Where(key => SectionTable.Find(key) is null);
        foreach (var key in unknown.Order(StringComparer.Ordinal))
        {
            yield return $"{key} is not exported, because this version does not know it";
        }
    }

    private static async Task<OwnSettings> AskAsync(MachineClient client, string address, CancellationToken stop) =>
        MachineClient.Parse(
            address.Length > 0
                ? await client.ReadAsync(address, DiagnosticsServer.SettingsPath, null, s_timeout, stop)
                : throw new PhaseException("it has no address"),
            DiagnosticsJson.Default.OwnSettings
        );
}
