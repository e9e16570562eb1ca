using System.Net;
using System.Net.Sockets;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Selectors;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;
using Trireme.Primitives;

namespace Trireme.Controllers.EndpointSlices;

/// <summary>Which pods stand behind a Service, and under which numbers its ports are found on each.</summary>
internal sealed class ServicePods(IIndexer<Service> services, IIndexer<Pod> pods)
{
    private readonly Func<string, LabelRequirements, IEnumerable<Pod>> _selected = Indices.Selected(pods);
    private readonly Func<IKubernetesObject, IEnumerable<Service>> _selecting = Indices.Selecting(services, SelectorOf);

    /// <summary>The pods that the Service selects and that have an address; ended ones never count.</summary>
    public IEnumerable<Pod> Of(Service service) =>
        _selected(service.Metadata.Namespace ?? "", SelectorOf(service)).Where(pod => !pod.IsTerminal() && !string.IsNullOrEmpty(pod.Status?.PodIP));

    /// <summary>Asks for work on the Services that select a pod.</summary>
    public void Enqueue(Pod pod, WorkQueue<NamespacedName> queue)
    {
        foreach (var service in _selecting(pod))
        {
            queue.Add(NamespacedName.Of(service));
        }
    }

    /// <summary>Asks for work on the Services that select a pod, now or by the labels it had, when it comes, goes, or changes in a way that matters.</summary>
    public ResourceEventHandler<Pod> Handler(WorkQueue<NamespacedName> queue) => new(
        pod => Enqueue(pod, queue),
        (old, now) =>
        {
            if (!old.HasLabelsOf(now))
            {
                Enqueue(old, queue);
            }

            if (Matters(old, now))
            {
                Enqueue(now, queue);
            }
        },
        pod => Enqueue(pod, queue));

    /// <summary>Whether a change of a pod can change endpoints at all: kubelets update pods far more often than that.</summary>
    public static bool Matters(Pod old, Pod now) =>
        old.Status?.PodIP != now.Status?.PodIP
        || (old.Status?.PodIPs?.Count ?? 0) != (now.Status?.PodIPs?.Count ?? 0)
        || old.IsReady() != now.IsReady()
        || old.IsTerminal() != now.IsTerminal()
        || old.Spec?.NodeName != now.Spec?.NodeName
        || old.Metadata.DeletionTimestamp is null != now.Metadata.DeletionTimestamp is null
        || !old.HasLabelsOf(now);

    /// <summary>The port's number on the pod; null when the pod has no port of that name.</summary>
    public static int? TargetPort(Pod pod, ServicePort port)
    {
        if (port.TargetPort is not { } target)
        {
            return port.Port;
        }

        if (!target.IsString)
        {
            return target.IntValue == 0 ? port.Port : target.IntValue;
        }

        var name = target.ToString();
        var containers = (pod.Spec?.Containers ?? []).Concat((pod.Spec?.InitContainers ?? []).Where(c => c.RestartPolicy == "Always"));
        return containers.SelectMany(c => c.Ports ?? [])
            .FirstOrDefault(p => p.Name == name && (p.Protocol ?? "TCP") == (port.Protocol ?? "TCP"))?.ContainerPortValue;
    }

    public static string Family(string address) =>
        IPAddress.TryParse(address, out var ip) && ip.AddressFamily == AddressFamily.InterNetworkV6 ? "IPv6" : "IPv4";

    /// <summary>The families in which the Service has endpoints.</summary>
    public static IReadOnlyList<string> Families(Service service) => service.Spec?.IpFamilies is { Count: > 0 } families ? families : ["IPv4"];

    public static IEnumerable<string> Addresses(Pod pod, string family)
    {
        var all = pod.Status?.PodIPs is { Count: > 0 } many ? many.Select(i => i.Ip ?? "") : [pod.Status?.PodIP ?? ""];
        return all.Where(a => a.Length > 0 && Family(a) == family);
    }

    public static bool IsHeadless(Service service) => service.Spec?.ClusterIP == "None";

    private static LabelRequirements SelectorOf(Service service) => LabelRequirements.OfSet(service.Spec?.Selector);
}
