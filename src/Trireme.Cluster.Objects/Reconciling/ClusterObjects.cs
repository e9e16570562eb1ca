using System.Text;
using System.Text.Json.Nodes;
using Trireme.Api;
using Trireme.Api.Balancers;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Manifests;
using Trireme.Component.Reconciling;
using Trireme.Primitives;

namespace Trireme.Cluster.Reconciling;

/// <summary>The objects that <c>init</c> and <c>join</c> create, and that servers reconcile afterwards.</summary>
/// <param name="client">An administrator's client.</param>
/// <param name="caFile">The cluster's CA bundle.</param>
internal sealed class ClusterObjects(IApiClient client, string caFile)
{
    private Dictionary<string, string>? _settingsAnnotations;
    private byte[]? _loadBalancerSettings;

    public IEnumerable<RequiredObject> All(MachineConfig config) =>
        [.. Optional(config), LocalStorage(), Settings(config), ClusterInfo(config), LoadBalancerPool()];

    /// <summary>
    /// Starts the list of unmanaged objects, once for each cluster. Earlier versions reconciled nothing, so what an
    /// operator removed or replaced under them goes on the list, and an upgrade does not undo it.
    /// </summary>
    /// <param name="config">This machine's configuration.</param>
    /// <param name="isInit">Whether the caller is setting up the cluster.</param>
    /// <param name="cancellationToken">Cancels the requests.</param>
    /// <returns>False while the cluster has not been set up.</returns>
    /// <exception cref="ApiException">A conflict, among others: call it again.</exception>
    public async Task<bool> AdoptAsync(MachineConfig config, bool isInit, CancellationToken cancellationToken)
    {
        var kubeSystem = await client.GetAsync<Namespace>(null, JoinMaterial.System, cancellationToken);
        if (kubeSystem.Metadata.Annotations?.ContainsKey(OptOut.ListAnnotation) == true)
        {
            return true;
        }

        // Init writes the list before the settings, so settings without a list come from an earlier version.
        var settings = await client.FindAsync<ConfigMap>(
            JoinMaterial.System,
            JoinMaterial.ConfigName,
            cancellationToken
        );
        if (settings is null && !isInit)
        {
            return false;
        }

        List<RequiredObject> candidates = settings is null ? [] : Optional(config);

        // Those versions did not have these roles, so nobody has removed them.
        candidates.RemoveAll(required =>
            required.Name is "trireme:rollout" or "trireme:node-settings" or "trireme:automation-pause"
        );
        if (settings?.Metadata.Annotations?.ContainsKey(DefaultStorage.Note) == true)
        {
            candidates.Add(LocalStorage());
        }

        var unmanaged = new List<string>();
        foreach (var required in candidates)
        {
            if (await DiffersAsync(required, cancellationToken))
            {
                unmanaged.Add(required.Id);
            }
        }

        (kubeSystem.Metadata.Annotations ??= [])[OptOut.ListAnnotation] = string.Join(',', unmanaged);
        await client.UpdateAsync(kubeSystem, cancellationToken);
        return true;
    }

    private async Task<bool> DiffersAsync(RequiredObject required, CancellationToken cancellationToken)
    {
        var (actual, _) = await ObjectWatcher.ReadAsync(client, required, cancellationToken);
        return actual is null
            ? required.Create is null || await required.Create(cancellationToken) is not null
            : required.Repaired(actual) is not null;
    }

    private List<RequiredObject> Optional(MachineConfig config)
    {
        var objects = JoinRoles.All().Select(Of).ToList();

        // Turning nodeLocalDNS off is the older way to put another DNS server behind kube-dns.
        if (config.NodeLocalDns && config.Runs(BuiltIn.Dns))
        {
            objects.AddRange(ClusterDns.Manifests(config).Select(manifest => OfDns(manifest, config)));
            objects.Add(Of(ClusterDns.Budget()) with { Create = DnsBudgetAsync });
        }

        if (config.Runs(BuiltIn.Ingress))
        {
            objects.Add(new(IngressClass.Resource.Path(null), DefaultIngress.Name, []) { Create = IngressClassAsync });
        }

        return objects;
    }

    private RequiredObject OfDns(Manifest manifest, MachineConfig config) =>
        Of(manifest) switch
        {
            { Resource: "services" } service => service with { Repair = RepairDnsService },
            { Resource: "deployments" } deployment => deployment with
            {
                Repair = RepairDnsDeployment,
                Create = async token => await ClusterDns.DeploymentAsync(client, config, token),
            },
            var other => other,
        };

    private async Task<byte[]?> DnsBudgetAsync(CancellationToken cancellationToken)
    {
        var servers = await client.ListAsync<Node>(
            null,
            new() { LabelSelector = WellKnownLabels.ControlPlane, Limit = 2 },
            cancellationToken
        );
        return servers.Items.Count > 1 ? ClusterDns.Budget().Json : null;
    }

    // Users of another controller may delete the class, so it is needed only while an Ingress names it.
    private async Task<byte[]?> IngressClassAsync(CancellationToken cancellationToken)
    {
        var ingresses = await client.ListAsync<Ingress>(null, null, cancellationToken);
        var isUsed = ingresses.Items.Exists(i =>
            (i.Spec?.IngressClassName ?? i.Metadata.Annotations?.GetValueOrDefault(WellKnownAnnotations.IngressClass))
            == DefaultIngress.Name
        );
        return isUsed ? ModelJson.ToUtf8(await DefaultIngress.MakeAsync(client, cancellationToken)) : null;
    }

    private RequiredObject LocalStorage() =>
        new(StorageClass.Resource.Path(null), DefaultStorage.Name, [])
        {
            Create = async token => ModelJson.ToUtf8(await DefaultStorage.MakeAsync(client, token)),
        };

    private RequiredObject Settings(MachineConfig config)
    {
        var settings = JoinMaterial.Config(config);
        var repair = Repairs.Data((_, yaml) => yaml.Length > 0 && Parses(() => config.WithClusterYaml(yaml)));
        return Of(Manifest.Of(settings)) with
        {
            Create = _ =>
            {
                // Without its notes the next start would create classes that the operator has removed.
                settings.Metadata.Annotations = _settingsAnnotations;
                return Task.FromResult<byte[]?>(ModelJson.ToUtf8(settings));
            },
            Repair = (actual, desired) =>
            {
                _settingsAnnotations = actual["metadata"]
                    ?["annotations"]?.AsObject()
                    .ToDictionary(a => a.Key, a => (string?)a.Value ?? "");
                repair(actual, desired);
            },
        };
    }

    private RequiredObject ClusterInfo(MachineConfig config)
    {
        var repair = Repairs.Data(
            (_, text) => Parses(() => Kubeconfig.Parse(text, "/").ToOptions().CertificateAuthority)
        );
        return Of(Current()) with
        {
            Create = _ => Task.FromResult<byte[]?>(Current().Json),
            Repair = (actual, _) => repair(actual, JsonNode.Parse(Current().Json)!.AsObject()),
        };

        // The bundle changes in a CA rotation.
        Manifest Current() => Manifest.Of(JoinMaterial.ClusterInfo(config, File.ReadAllText(caFile)));
    }

    // The addresses are the user's and are stored nowhere else, so the ConfigMap returns as it was last seen.
    private RequiredObject LoadBalancerPool() =>
        Of(
            Manifest.Of(
                new ConfigMap
                {
                    Metadata = new() { Namespace = JoinMaterial.System, Name = LoadBalancers.Settings },
                }
            )
        ) with
        {
            Create = _ => Task.FromResult(_loadBalancerSettings),
            Repair = (actual, desired) =>
            {
                Repairs.Copy(desired, actual, "data");
                _loadBalancerSettings = Encoding.UTF8.GetBytes(desired.ToJsonString());
            },
        };

    private static RequiredObject Of(Manifest manifest)
    {
        var required = new RequiredObject(manifest.Collection, manifest.Name, manifest.Json);
        return required.Group == "rbac.authorization.k8s.io" ? required with { Repair = Repairs.Rbac } : required;
    }

    private static void RepairDnsService(JsonObject actual, JsonObject desired)
    {
        Repairs.Service(actual, desired);

        // Every pod has this address in its resolv.conf.
        Repairs.Copy(actual["spec"]!, desired["spec"]!, "clusterIP");
    }

    // Resources, placement, further arguments and any positive number of replicas are the user's to choose.
    private static void RepairDnsDeployment(JsonObject actual, JsonObject desired)
    {
        var (spec, desiredSpec) = (actual["spec"]!, desired["spec"]!);
        if ((int?)spec["replicas"] == 0)
        {
            Repairs.Copy(spec, desiredSpec, "replicas");
        }

        var (pod, desiredPod) = (spec["template"]!["spec"]!, desiredSpec["template"]!["spec"]!);
        var desiredContainer = desiredPod["containers"]![0]!;
        if (
            pod["containers"]!.AsArray().FirstOrDefault(c => Repairs.Agree(c, desiredContainer, "name"))
            is not { } container
        )
        {
            Repairs.Copy(spec, desiredSpec, "template");
            return;
        }

        Repairs.Copy(pod, desiredPod, "serviceAccountName");
        Repairs.Copy(container, desiredContainer, "image", "imagePullPolicy", "command");
        if ((string?)container["args"]?.AsArray().FirstOrDefault() != "dns")
        {
            Repairs.Copy(container, desiredContainer, "args");
        }
    }

    private static bool Parses(Func<object?> parse)
    {
        try
        {
            return parse() is not null;
        }
        catch (Exception e) when (ExpectedFailure.Is(e) || e is FormatException)
        {
            return false;
        }
    }
}
