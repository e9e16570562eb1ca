using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Documents;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Snapshots;
using Trireme.Component.Checkpoints;
using Trireme.Primitives;

namespace Trireme.Cluster.Redaction;

/// <summary>Finds the private values on a machine's disk, including those of its pods. It needs no API.</summary>
internal static class MachineSecrets
{
    private const int MaxFileBytes = 2 << 20;

    private static readonly HashSet<string> s_allowedSettings = ObjectFilter.Set(
        """
        apiVersion kind name role zone advertiseAddress secondAddress schedulable engines engineFolder fenceProgram
        fenceAfter reconcileNetwork imageMirror conntrackMax bgpPeers bgpAS reservedMemory reservedCPU reservedPIDs
        podMaxPIDs maxPods evictionMemory evictionDisk kernelTunables virtualIP virtualIPMode controlPlaneEndpoint
        podCIDR serviceCIDR clusterDomain nodeLocalDNS overlay proxyHealthz podSecrets ingress ingressAccessLog
        runtimeConfig featureGates etcdQuota replaceAfter etcdServers snapshotInterval snapshotKeep snapshotKeepFor
        snapshotTarget noProxy notifyAfter notifyClusterName formerAddress etcdMember etcdInitialCluster
        etcdJoinsExisting standsBy createdCluster components disable trashRetention podSecurity acmeDNS
        externalAddress closePublicPorts virtualIPProgram addedServiceCIDRs
        """
    );

    /// <summary>The settings in effect as YAML, with values only for those on the allow-list.</summary>
    public static string AllowedSettings(MachineConfig config)
    {
        var settings = YamlDocuments.ParseSettings(config.ToYaml());
        foreach (var key in settings.Names.ToArray().Except(s_allowedSettings))
        {
            settings.Set(key, KnownSecrets.Mask);
        }

        return YamlDocuments.ToYaml(settings);
    }

    /// <summary>Adds the values, and returns the sources that could not be read.</summary>
    public static List<string> AddTo(KnownSecrets secrets, MachineDirectory directory, TimeProvider time)
    {
        var unreadable = new List<string>();
        Read(directory.Config, content => AddSettings(secrets, content));
        Read(directory.State, content => AddSettings(secrets, content));
        Read(Path.Combine(directory.Root, Registries.RegistryFiles.ProvidersFile), content =>
            AddSettings(secrets, content)
        );
        var objects = new ObjectFilter();
        var checkpoints = Path.Combine(directory.Kubelet, "checkpoints");
        foreach (var file in FilesIn($"{checkpoints}/pods").Concat(FilesIn($"{checkpoints}/objects/configmaps")))
        {
            Read(file, content => objects.Filter(ApiNode.Parse(content)));
        }

        foreach (var file in FilesIn(Path.Combine(directory.Kubelet, "memory/checkpoints/objects/secrets")))
        {
            Read(file, content => objects.ReadSecret(ApiNode.Parse(content)));
        }

        Read(Path.Combine(directory.Pki, PkiDirectory.PodSecretsKey), ReadSealedSecrets);
        objects.AddTo(secrets);
        foreach (var file in CredentialFiles(directory))
        {
            Read(file, secrets.Add);
        }

        Read(Path.Combine(directory.Pki, "ca.key"), _ => AddRecoveryKey());
        return unreadable;

        void AddRecoveryKey()
        {
            var key = RecoveryKey.Of(new PkiDirectory(directory.Pki, time, NullLogger.Instance)).ToString();
            secrets.AddExact(key);
            secrets.AddExact(string.Concat(key.Split('-')));
        }

        void ReadSealedSecrets(byte[] key)
        {
            var store = new CheckpointStore(Path.Combine(directory.Kubelet, "sealed-checkpoints"), new(key));
            foreach (var content in store.ListBelow("objects/secrets").Select(store.Load).OfType<byte[]>())
            {
                objects.ReadSecret(ApiNode.Parse(content));
            }
        }

        void Read(string file, Action<byte[]> use)
        {
            try
            {
                if (new FileInfo(file) is { Exists: true, Length: > 0 and <= MaxFileBytes })
                {
                    use(File.ReadAllBytes(file));
                }
            }
            catch (Exception error) when (error is FormatException || ExpectedFailure.Is(error))
            {
                unreadable.Add(Path.GetRelativePath(directory.Root, file));
            }
        }
    }

    private static void AddSettings(KnownSecrets secrets, byte[] content)
    {
        var text = Encoding.UTF8.GetString(content);
        try
        {
            var settings = YamlDocuments.ParseSettings(text);

            // The cluster keeps all settings in one Secret, also those that are not secret.
            secrets.Public.UnionWith(s_allowedSettings.Select(settings.GetString).OfType<string>());
            Add(settings);
        }
        catch (FormatException)
        {
            secrets.Add(text);
        }

        void Add(ApiNode node)
        {
            secrets.Add(node.AsString() ?? "");
            var hidden = node.AsObject()?.Where(pair => !s_allowedSettings.Contains(pair.Key));
            (hidden?.Select(pair => pair.Value) ?? node.AsArray())?.ToList().ForEach(Add);
        }
    }

    private static IEnumerable<string> CredentialFiles(MachineDirectory directory)
    {
        var ceph = new CephDirectory(directory);
        return
        [
            .. FilesIn(directory.Pki).Where(file => Path.GetExtension(file) is not (".crt" or ".pub")),
            .. FilesIn(directory.Webhooks),
            .. FilesIn(directory.ContainerdDropIns),
            directory.EncryptionConfig,
            Path.Combine(directory.Root, S3Target.CredentialsFile),
            Path.Combine(directory.Root, MachineConfig.AcmeEnvironmentFile),
            Registries.RegistryFiles.SettingsPath(directory),
            ceph.AdminKeyring,
            ceph.ClientKeyring,
            ceph.MonitorKeyring,
        ];
    }

    private static string[] FilesIn(string folder) =>
        Directory.Exists(folder) ? Directory.GetFiles(folder, "*", SearchOption.AllDirectories) : [];
}
