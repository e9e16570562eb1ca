using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Component.Health;
using Trireme.Component.Kernel;
using Trireme.Component.Lifetime;
using Trireme.Component.Metrics;
using Trireme.Component.Reachability;
using Trireme.Primitives;
using Trireme.Proxy.Balancers;
using Trireme.Proxy.Detection;
using Trireme.Proxy.Health;
using Trireme.Proxy.LoadBalancing;
using Trireme.Proxy.Overlay;
using Trireme.Proxy.PodNetwork;
using Trireme.Proxy.Policies;
using Trireme.Proxy.Resets;
using Trireme.Proxy.Services;

namespace Trireme.Proxy;

/// <summary>The proxy process: services, routes and pod network of one node.</summary>
public static class ProxyHost
{
    /// <summary>Runs until cancelled. What is in force then stays in force: services outlive the proxy.</summary>
    /// <param name="options">How to run.</param>
    /// <param name="client">The API.</param>
    /// <param name="asNode">The API under the node's own identity, which alone may write its Node.</param>
    /// <param name="beside">What else runs in the process, on the proxy's copies of services and endpoints and with its metrics.</param>
    /// <param name="loggers">Logs.</param>
    /// <param name="time">Clock.</param>
    /// <param name="cancellationToken">Stops.</param>
    public static async Task RunAsync(
        ProxyOptions options, IApiClient client, IApiClient asNode, Func<IInformerFactory, MetricsRegistry, CancellationToken, Task> beside,
        ILoggerFactory loggers, TimeProvider time, CancellationToken cancellationToken)
    {
        if (!options.ClusterCidr.Families.Order().SequenceEqual(options.ServiceCidr.Families.Order()))
        {
            throw new ConfigurationException($"The pod CIDR ({options.ClusterCidr}) and service CIDR ({options.ServiceCidr}) must have the same IP families");
        }

        await new DisabledParts(options, HostTools.RunAsync, loggers.CreateLogger<DisabledParts>()).RemoveAsync(cancellationToken);
        var informers = new InformerFactory(client, loggers, time);
        var events = new EventRecorder(client, "kube-proxy", options.NodeName, loggers.CreateLogger<EventRecorder>(), time);
        var host = new HostTools(loggers.CreateLogger<HostTools>()) { Families = [.. options.ClusterCidr.Families] };
        using var kernel = KernelMonitor.Open(options.ReconcileNetwork, loggers.CreateLogger<KernelMonitor>());
        var podNetwork = new PodNetworkReconciler(options, kernel, time, loggers.CreateLogger<PodNetworkReconciler>());
        var conntrack = new ConntrackSize(options.ConntrackMax, Environment.ProcessorCount);
        var overlay = new OverlayKeeper(options, asNode, time, loggers.CreateLogger<OverlayKeeper>()) { Kernel = kernel };
        var switches = new SwitchWatch(informers);
        var resetPolicy = new ResetPolicy(options, client, informers, switches, events, time);
        using var detection = new DetectorHost(options, informers, asNode, time, loggers.CreateLogger<FailureDetector>())
        {
            Avoidance = new(options.NodeName, switches, informers.For<EndpointSlice>().Indexer, events),
        };
        var proxier = new Proxier(options, informers, host, events, time, loggers.CreateLogger<Proxier>())
        {
            Overlay = overlay,
            Kernel = kernel,
            Verdicts = detection.Verdicts,
            WithRelays = routes => detection.Detector.View.WithRelays(routes),
        };
        var connections = new HostConnections(time) { Families = host.Families };
        var stranded = new UnreachableFlows(() => proxier.Rules, detection.Verdicts, connections, resetPolicy, time, loggers.CreateLogger<UnreachableFlows>());
        detection.Detector.Changed += proxier.Wake;
        switches.OnChange(proxier.Wake);
        proxier.Synced += stranded.Wake;
        var (nodes, slices) = (informers.For<Node>(), new ServiceSlices(informers));
        var policies = new PolicyEnforcer(options, client, informers, HostTools.RunAsync, events, loggers, time) { Kernel = kernel };
        var problems = new NodeProblemReporter(options.NodeName, asNode, time, loggers.CreateLogger<NodeProblemReporter>());
        var network = new NetworkHealth(options, detection.Detector, detection.Pod, new PathRepairs(host, kernel, options.StateFolder), problems, time, loggers.CreateLogger<NetworkHealth>())
        {
            FindNode = name => nodes.Indexer.Get(null, name),
            AreProbesAdmitted = () => policies.AdmitsProbes,
            FindExhaustion = () => conntrack.Problem,
        };
        conntrack.Changed += network.Wake;
        proxier.Synced += network.Wake;
        network.LargePacketsLost += overlay.RequestMeasurement;
        network.Judged += overlay.Report;
        if (!options.NodeLocalDns)
        {
            problems.Clear(NodeProblems.Dns);
        }

        var resets = new ConnectionResetter(options, slices, nodes, () => proxier.Rules, connections, resetPolicy, time, loggers.CreateLogger<ConnectionResetter>());

        // A side that the witness has cut off still reaches the clients, and must leave them to the other.
        var side = new SideFile(SideFile.DefaultPath, time);
        bool IsExcluded() => side.Current == SideStanding.Excluded;
        var checks = new BalancerChecks(options, informers, slices, () => proxier.IsServing && network.Forwards && !IsExcluded(), events, time, loggers.CreateLogger<BalancerChecks>());
        using var local = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { Timeout = TimeSpan.FromMilliseconds(600) };
        bool? MayAnnounce() => IsExcluded() ? false : proxier.HasRules;
        var speaker = new Speaker(options, informers, host, MayAnnounce, stop => Speaker.AskIngressAsync(local, stop), events, time, loggers.CreateLogger<Speaker>())
        {
            Kernel = kernel,
            IsIsolated = () => detection.IsIsolated() || network.IsAtFault,
            Forwards = () => network.Forwards,
        };
        var metrics = new MetricsRegistry();
        ProcessMetrics.AddTo(metrics);
        await using var health = await HealthServer.StartAsync(
            new HealthServerOptions { BindAddress = options.HealthAddress, Port = options.HealthPort },
            [HealthCheck.Ping],
            [new HealthCheck("rules", () => proxier.NotReadyReason)],
            metrics,
            loggers,
            time,
            cancellationToken);
        await Loops.RunTogetherAsync(
            cancellationToken, stop => beside(informers, metrics, stop), informers.RunAsync, events.RunAsync, policies.RunAsync, ProxyAsync, speaker.RunAsync,
            If(options.PodNetwork, stop => overlay.RunAsync(nodes, stop)), If(options.PodNetwork, podNetwork.RunAsync),
            If(options.ServiceProxy, resets.RunAsync), If(options.ServiceProxy, checks.RunAsync),
            stop => detection.RunAsync(metrics, stop), stranded.RunAsync, network.RunAsync, problems.RunAsync,
            stop => conntrack.RunAsync(options.ReconcileNetwork, time, loggers.CreateLogger<ConntrackSize>(), stop));

        static Func<CancellationToken, Task> If(bool isOn, Func<CancellationToken, Task> loop) =>
            isOn ? loop : _ => Task.CompletedTask;

        async Task ProxyAsync(CancellationToken stop)
        {
            await policies.Prepared.WaitAsync(stop);
            await proxier.RunAsync(stop);
        }
    }
}
