using System.Collections.Concurrent;
using Trireme.Api.Documents;
using Trireme.Cluster.Packaging;
using Trireme.Cluster.Reporting;

namespace Trireme.Cluster.Apply;

/// <summary>Reads the state of the hosts and their cluster, and changes neither.</summary>
internal sealed class FactGatherer(HostSet hosts, ReleaseFolder release)
{
    private static readonly string[] s_listKeys = ["upgrade", "trust", "list"];

    /// <summary>The server that answered for the cluster.</summary>
    public RemoteHost? Admin { get; private set; }

    public async Task<ApplyFacts> GatherAsync(ApplyFacts facts, CancellationToken stop)
    {
        var servers = hosts.All.Where(host => host.Spec.Role == MachineRole.Server);
        if (
            await HostSet.TryEachAsync(servers, host => CheckInstalledTrustAsync(host, stop), stop)
            is [var untrusted, ..]
        )
        {
            return facts with { Failures = [untrusted] };
        }

        var found = new ConcurrentBag<HostFacts>();
        var failures = await HostSet.TryEachAsync(
            hosts.All,
            async host => found.Add(await host.InspectAsync(facts.File, stop)),
            stop
        );
        var signer = release.Signer?.Fingerprint;
        facts = facts with
        {
            Hosts = [.. found.OrderBy(host => host.Name, StringComparer.Ordinal)],
            Signer = signer,
            KeyToTrust = facts.File.TrustedKeys.Any(key => key.Fingerprint == signer) ? null : signer,
            Failures = failures,
        };
        if (failures.Count > 0)
        {
            return facts;
        }

        facts = facts with { LinkProblems = await VrrpCheck.RunAsync(facts, hosts, stop) };
        return await SurveyAsync(facts, stop);
    }

    /// <summary>Has the first server read the backup, which proves that it can.</summary>
    public async Task<ApplyFacts> FindBackupAsync(ApplyFacts facts, string founder, CancellationToken stop)
    {
        var (host, machine) = (hosts[founder], facts.Hosts.Single(found => found.Name == founder).Machine);
        try
        {
            var request = machine.RestoresSites
                ? host.Request(AgentAction.FindBackup) with
                {
                    Source = facts.Options.Restore,
                    Snapshot = machine.Member?.Restoring,
                }
                : throw new PhaseException("the release is older than --restore-from: use a newer one");
            return facts with { Backup = (await host.AskAsync(request, stop)).Backup };
        }
        catch (PhaseException error)
        {
            return facts with { Failures = [new(founder, error.Message)] };
        }
    }

    /// <summary>The input of <c>config apply</c>, on one line.</summary>
    public static string SettingsInput(IEnumerable<KeyValuePair<string, string>> values)
    {
        var root = new ApiObject();
        foreach (var (key, value) in values)
        {
            root.Set(key, value);
        }

        return root.ToString();
    }

    // Asked of the installed binary first, because an inspection already runs the release as root.
    private async Task CheckInstalledTrustAsync(RemoteHost host, CancellationToken stop)
    {
        if (await host.TryQueryInstalledAsync(s_listKeys, AgentJson.Default.TrustOutput, stop) is { } trust)
        {
            CheckTrust(trust);
        }
    }

    private void CheckTrust(TrustOutput trust)
    {
        if (trust.Keys.Count > 0 && trust.Keys.All(key => key.Fingerprint != release.Signer?.Fingerprint))
        {
            throw new PhaseException(
                "the cluster accepts only signed releases: set publicKey to a key in 'trireme upgrade trust list'"
            );
        }
    }

    private async Task<ApplyFacts> SurveyAsync(ApplyFacts facts, CancellationToken stop)
    {
        var silent = new List<ApplyFinding>();
        foreach (var server in facts.Hosts.Where(host => host.CanAdminister))
        {
            try
            {
                facts = facts with { Cluster = (await hosts[server.Name].AskAsync(AgentAction.Survey, stop)).Cluster };
            }
            catch (PhaseException e)
            {
                silent.Add(new(server.Name, $"its cluster does not answer; see 'trireme status' there: {e.Message}"));
                continue;
            }

            Admin = hosts[server.Name];
            return await PreviewRolloutsAsync(Admin, facts, stop);
        }

        return facts with
        {
            Failures = silent,
        };
    }

    private async Task<ApplyFacts> PreviewRolloutsAsync(RemoteHost admin, ApplyFacts facts, CancellationToken stop)
    {
        try
        {
            var trust = await admin.QueryAsync(s_listKeys, "", AgentJson.Default.TrustOutput, stop);
            CheckTrust(trust);
            facts = trust.Keys.Count > 0 ? facts with { KeyToTrust = null } : facts;
            if (facts.Hosts.Any(MayBeOutdated))
            {
                string[] command = ["upgrade", "plan", "--release", await admin.Installer.StageUpgradeAsync(stop)];
                facts = facts with
                {
                    Upgrade = await admin.QueryAsync(command, "", UpgradePlanJson.Default.UpgradePlan, stop),
                };
            }

            if (facts.SettingsToApply().Count > 0)
            {
                var preview = await admin.QueryAsync(
                    ["config", "apply", "-f", "-", "--dry-run"],
                    SettingsInput(facts.SettingsToApply()),
                    AgentJson.Default.ConfigOutput,
                    stop
                );
                facts = facts with { SettingChanges = preview.Changes };
            }

            return facts;
        }
        catch (PhaseException e)
        {
            // An older version may be unable to preview settings. They are checked when they are applied.
            return facts.NeedsUpgrade ? facts : facts with { Failures = [new(null, e.Message)] };
        }

        bool MayBeOutdated(HostFacts host) =>
            host.Stays
            && facts.Listed(host.Name)?.Binaries.Any(binary => binary.Hash != host.Machine.Binary.Hash) == true;
    }
}
