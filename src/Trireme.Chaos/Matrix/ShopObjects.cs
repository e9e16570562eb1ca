using Trireme.Api;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Volumes;
using Trireme.Chaos.Observers;

namespace Trireme.Chaos.Matrix;

/// <summary>The matrix's applications. They have no tolerations or health probes that would help the cluster.</summary>
internal sealed class ShopObjects(string @namespace)
{
    public const string Front = "shop";

    private readonly Workload _workload = new(@namespace, WorkloadImage.Ours);

    public string Host => _workload.Host;

    public static string Argument(string role) => $"--shop={role}";

    public Deployment Deployment(int replicas)
    {
        var deployment = _workload.Deployment(Front, replicas);
        deployment.Metadata.Annotations = new() { [FailoverAnnotations.Rebalance] = "false" };
        deployment.Spec!.Template = Template(Front);
        return deployment;
    }

    public StatefulSet Store(string name, string accessMode)
    {
        var template = Template(name);
        template.Spec!.Containers![0].VolumeMounts = [new() { Name = "data", MountPath = ShopServer.DataDirectory }];
        var claim = new PersistentVolumeClaim
        {
            Metadata = new() { Name = "data" },
            Spec = new()
            {
                StorageClassName = ReplicatedStorage.StorageClass,
                AccessModes = [accessMode],
                Resources = new() { Requests = new() { ["storage"] = "512Mi" } },
            },
        };
        return new()
        {
            Metadata = new() { Namespace = @namespace, Name = name },
            Spec = new()
            {
                Replicas = 1,
                ServiceName = name,
                Selector = new() { MatchLabels = new() { [Workload.Label] = name } },
                Template = template,
                VolumeClaimTemplates = [claim],
            },
        };
    }

    public Service Service(string name)
    {
        var service = _workload.Service();
        service.Metadata.Name = name;
        service.Spec!.Selector = new() { [Workload.Label] = name };
        return service;
    }

    public Ingress Ingress()
    {
        var ingress = _workload.Ingress();
        ingress.Metadata.Name = Front;
        ingress.Spec!.Rules![0].Http!.Paths![0].Backend!.Service!.Name = Front;
        return ingress;
    }

    private PodTemplateSpec Template(string role)
    {
        var template = _workload.Deployment(role, 1).Spec!.Template!;
        var container = template.Spec!.Containers![0];
        container.Args = ["chaos", "backend", Argument(role)];
        container.ReadinessProbe = null;
        container.StartupProbe = new()
        {
            TcpSocket = new() { Port = ShopServer.Port },
            PeriodSeconds = 1,
            FailureThreshold = 300,
        };
        var spread = template.Spec.TopologySpreadConstraints![0];
        spread.WhenUnsatisfiable = "DoNotSchedule";
        spread.NodeTaintsPolicy = "Honor";
        return template;
    }
}
