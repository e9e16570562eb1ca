using Trireme.Cluster.Membership;
using Trireme.Cluster.Registries;
using Trireme.Cluster.Settings;
using Trireme.Cluster.Snapshots;
using Trireme.Primitives;
using Trireme.Storage.Etcd;

namespace Trireme.Cluster.Phases;

/// <summary>Checks a proposed change of the settings on a server, before any machine gets it.</summary>
public sealed class SettingsPreflight(MachineDirectory directory, TimeProvider time)
{
    /// <param name="proposal">The change.</param>
    /// <param name="checkComponents">Runs the components' parsers on a directory of files and a configuration.</param>
    /// <param name="cancellationToken">Ends the check.</param>
    /// <exception cref="ExpectedException">The change is invalid.</exception>
    public async Task RunAsync(
        SettingsProposal proposal,
        Func<MachineDirectory, MachineConfig, Task> checkComponents,
        CancellationToken cancellationToken
    )
    {
        var local = new LocalSettings(directory);
        var (before, plan) = (local.Config, local.Plan(proposal.To));
        if (plan.Config.Contradictions().Except(before.Contradictions()).FirstOrDefault() is { } contradiction)
        {
            throw new ConfigurationException(contradiction);
        }

        await CheckEtcdAsync(before, plan.Config, cancellationToken);
        var staging = new MachineDirectory(Directory.CreateTempSubdirectory("trireme-settings-").FullName);
        try
        {
            Stage(plan, staging);

            // This server may override a value, and does not get those of other machines.
            var values = proposal
                .To.Values.Where(v => ClusterSetting.Find(v.Key)?.Kind == SettingKind.MachineDefault)
                .ToLookup(v => ClusterSetting.MachineOf(v.Key), v => KeyValuePair.Create(v.Key.Split('@')[0], v.Value));
            foreach (var config in values.Select(plan.Config.WithValues).DefaultIfEmpty(plan.Config))
            {
                await checkComponents(staging, config);
            }
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            throw new ConfigurationException(e.Message.Replace(staging.Root + "/", "", StringComparison.Ordinal));
        }
        finally
        {
            Directory.Delete(staging.Root, recursive: true);
        }
    }

    private void Stage(SettingsPlan plan, MachineDirectory staging)
    {
        var files = directory
            .ApiServerSettings()
            .Where(path => path != directory.EncryptionConfig)
            .ToDictionary(path => Path.GetRelativePath(directory.Root, path), File.ReadAllText);
        foreach (var (key, content) in plan.Writes)
        {
            if (ClusterSetting.Find(key)?.FileName is { } name)
            {
                files[name] = content ?? "";
            }
        }

        // A kubeconfig may name the cluster's certificates by a relative path.
        Directory.CreateSymbolicLink(staging.Pki, directory.Pki);
        foreach (var (name, content) in files.Where(file => file.Value.Length > 0))
        {
            PrivateFile.Write(
                staging.Within(name),
                content.Replace(directory.Webhooks + "/", staging.Webhooks + "/", StringComparison.Ordinal)
            );
        }

        if (plan.Writes.GetValueOrDefault(ClusterSetting.RegistriesKey) is { Length: > 0 } registries)
        {
            RegistrySettings.Parse(registries, ClusterSetting.RegistriesKey);
        }

        _ = EnvironmentFile.Parse(
            plan.Writes.GetValueOrDefault(ClusterSetting.AcmeEnvironmentKey) ?? "",
            ClusterSetting.AcmeEnvironmentKey
        );
        if (plan.Writes.GetValueOrDefault(ClusterSetting.S3CredentialsKey) is { Length: > 0 })
        {
            S3Credentials.Read(staging.Within(S3Target.CredentialsFile));
        }
    }

    private async Task CheckEtcdAsync(MachineConfig before, MachineConfig after, CancellationToken cancellationToken)
    {
        if (before.ExternalEtcd.IsUsed != after.ExternalEtcd.IsUsed)
        {
            throw new ConfigurationException(
                "etcdServers cannot be added or removed: the cluster's data would stay behind"
            );
        }

        if (before.ExternalEtcd != after.ExternalEtcd && after.ExternalEtcd.IsUsed)
        {
            await CheckSameEtcdAsync(before.ExternalEtcd, after.ExternalEtcd, cancellationToken);
        }

        if (after.EtcdQuotaBytes < before.EtcdQuotaBytes)
        {
            var members = await EtcdMembers.ListOwnAsync(directory, before, time, cancellationToken);
            if (
                members.Max(m => m.Status?.DatabaseBytes) is { } bytes
                && bytes >= after.EtcdQuotaBytes * StoreRoom.Warning
            )
            {
                throw new ConfigurationException(
                    $"etcdQuota {after.EtcdQuota} is too small: etcd already uses {bytes >> 20} MiB"
                );
            }
        }
    }

    // An API server on an empty etcd is healthy, and tells every node that it has no pods. So each URL is checked.
    private async Task CheckSameEtcdAsync(ExternalEtcd before, ExternalEtcd after, CancellationToken cancellationToken)
    {
        const string Key = "/registry/namespaces/kube-system";
        await using var current = new EtcdStore(before.Options, time);
        var expected = await current.ReadNoteAsync(Key, cancellationToken);
        foreach (var url in after.Options.Endpoints)
        {
            await using var proposed = new EtcdStore(after.Options with { Endpoints = [url] }, time);
            if (await proposed.ReadNoteAsync(Key, cancellationToken) is not { } found || found != expected)
            {
                throw new ConfigurationException($"The etcd at {url} does not hold this cluster's data");
            }
        }
    }
}
