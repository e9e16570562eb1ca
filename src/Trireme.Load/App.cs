using System.Globalization;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;

namespace Trireme.Load;

/// <summary>A Deployment of a run. Its pods go to simulated nodes only.</summary>
internal sealed record App(string Namespace, string Name, int Replicas)
{
    /// <summary>On all namespaces and pods of a run.</summary>
    public const string RunLabel = "trireme.dev/load";

    public const string NameLabel = "app", VersionLabel = "version";

    /// <summary>Counts its rollouts.</summary>
    public string Version { get; private set; } = "1";

    public static PodSpec PodSpec() => new()
    {
        NodeSelector = new() { [WellKnownLabels.Simulated] = "true" },

        // Five minutes would be longer than most runs.
        Tolerations = [new() { Key = WellKnownTaints.Unreachable, Operator = "Exists", Effect = "NoExecute", TolerationSeconds = 5 }],
        Containers =
        [
            new() { Name = "app", Image = "load.invalid/app:1", Ports = [new() { ContainerPortValue = 8080 }], Resources = new() { Requests = new() { ["cpu"] = "10m", ["memory"] = "32Mi" } } },
        ],
    };

    public Deployment Deployment() => new()
    {
        Metadata = new() { Namespace = Namespace, Name = Name },
        Spec = new()
        {
            Replicas = Replicas,
            Selector = new() { MatchLabels = new() { [NameLabel] = Name } },
            Template = new() { Metadata = new() { Labels = new() { [RunLabel] = "true", [NameLabel] = Name, [VersionLabel] = Version } }, Spec = PodSpec() },
        },
    };

    public Service Service() => new()
    {
        Metadata = new() { Namespace = Namespace, Name = Name },
        Spec = new() { Selector = new() { [NameLabel] = Name }, Ports = [new() { Port = 80, TargetPort = 8080 }] },
    };

    /// <summary>Goes to the next version, and returns the patch that takes the Deployment there.</summary>
    public Patch NextVersion()
    {
        Version = $"{int.Parse(Version, CultureInfo.InvariantCulture) + 1}";
        var patch = new ApiObject();
        patch.GetOrAddObject("spec").GetOrAddObject("template").GetOrAddObject("metadata").GetOrAddObject("labels").Set(VersionLabel, Version);
        return Patch.Merge(patch.ToUtf8());
    }
}
