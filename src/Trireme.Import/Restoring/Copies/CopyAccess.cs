namespace Trireme.Import.Restoring.Copies;

/// <summary>The ways in which a copy could reach its original or outside resources. Each is closed unless it is named.</summary>
[Flags]
public enum CopyAccess
{
    None = 0,

    /// <summary>Objects that operators act on, and annotations that replicate an object to other namespaces.</summary>
    CustomResources = 1,

    /// <summary>Connections to the Kubernetes API.</summary>
    Api = 2,

    /// <summary>All outgoing connections, and Services that lead elsewhere.</summary>
    Network = 4,

    /// <summary>Ingresses, routes, load balancers, node ports and the annotations of Services.</summary>
    Traffic = 8,

    /// <summary>Jobs and CronJobs run.</summary>
    Jobs = 16,

    /// <summary>The node's files, network, processes and privileges.</summary>
    Host = 32,

    /// <summary>Storage that Trireme does not provide, and that may be the original's.</summary>
    Volumes = 64,
}
