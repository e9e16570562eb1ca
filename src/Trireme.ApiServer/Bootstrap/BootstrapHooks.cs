using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;
using Trireme.Component.Certificates;

namespace Trireme.ApiServer.Bootstrap;

/// <summary>
/// What every server creates at its start and reconciles afterwards: namespaces first, then roles, priority classes, flow control objects, the service <c>default/kubernetes</c>
/// and what extension servers read.
/// </summary>
internal sealed class BootstrapHooks
{
    private readonly PostStartHook _namespaces;
    private readonly List<PostStartHook> _others;
    private readonly BootstrapReconciler _objects;
    private readonly Loopback _loopback;
    private readonly IResourceRegistry _registry;
    private readonly ApiServerOptions _options;
    private readonly BootstrapObjects _desired;
    private readonly TimeProvider _time;
    private readonly ILogger<BootstrapHooks> _log;

    public BootstrapHooks(
        ApiServerOptions options, IResourceRegistry registry, Loopback loopback, CertificateAuthorityFile? clientAuthorities, TimeProvider time, ILogger<BootstrapHooks> log)
    {
        (_options, _registry, _loopback, _time, _log) = (options, registry, loopback, time, log);
        _desired = new BootstrapObjects(options, clientAuthorities);
        _objects = new BootstrapReconciler(loopback, registry, time, log);
        _namespaces = Hook("start-system-namespaces-controller", EnsureNamespacesAsync);
        _others =
        [
            Hook("rbac/bootstrap-roles", EnsureRolesAsync),
            Hook("scheduling/bootstrap-system-priority-classes", t => _objects.EnsureAsync(BootstrapObjects.PriorityClasses, t)),
            Hook("priority-and-fairness-config-producer", EnsureFlowControlAsync),
            Hook("start-kubernetes-service-cidr-controller", EnsureServiceAsync),
            Hook("start-cluster-authentication-info-controller", EnsureAuthenticationInfoAsync),
        ];
    }

    /// <summary>A check per hook.</summary>
    public IEnumerable<Component.Health.HealthCheck> Checks => [_namespaces.Check, .. _others.Select(h => h.Check)];

    /// <summary>Runs all hooks to success, then reconciles their objects until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        await WaitForCachesAsync(cancellationToken);
        await _namespaces.RunAsync(cancellationToken);
        await Task.WhenAll(_others.Select(h => h.RunAsync(cancellationToken)));
        await _objects.RunAsync(_desired.Reconciled, ReportServiceCidrAsync, cancellationToken);
    }

    private async Task WaitForCachesAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (_registry.UnsyncedResources.Count > 0)
            {
                await Task.Delay(TimeSpan.FromMilliseconds(10), _time, cancellationToken);
            }
        }
        catch (OperationCanceledException)
        {
            // Hooks see the same token and end at once.
        }
    }

    private PostStartHook Hook(string name, Func<CancellationToken, Task> run) => new(name, run, _time, _log);

    private Task EnsureNamespacesAsync(CancellationToken cancellationToken) =>
        _objects.EnsureAsync(BootstrapObjects.Namespaces, cancellationToken);

    private async Task EnsureRolesAsync(CancellationToken cancellationToken)
    {
        await _objects.EnsureAsync(BootstrapObjects.Roles, cancellationToken);
        await _objects.EnsureAsync(BootstrapObjects.Bindings, cancellationToken);
        await _objects.EnsureAsync(_desired.GatedRbac, cancellationToken);

        // Authorization reads from caches: the server is not ready before they hold the roles, which a consistent list waits for.
        foreach (var resource in new[] { "clusterroles", "clusterrolebindings", "roles", "rolebindings" })
        {
            (await _loopback.SendAsync("GET", $"/apis/rbac.authorization.k8s.io/v1/{resource}", default, null, cancellationToken)).Demand();
        }
    }

    private async Task EnsureFlowControlAsync(CancellationToken cancellationToken)
    {
        // Levels first, so that no schema dangles for a moment.
        await _objects.EnsureAsync(BootstrapObjects.PriorityLevels, cancellationToken);
        await _objects.EnsureAsync(BootstrapObjects.FlowSchemas, cancellationToken);
    }

    private async Task EnsureServiceAsync(CancellationToken cancellationToken)
    {
        await _objects.EnsureAsync(_desired.Services(), cancellationToken);
        await ReportServiceCidrAsync(cancellationToken);
    }

    private async Task ReportServiceCidrAsync(CancellationToken cancellationToken)
    {
        var answer = await _loopback.SendAsync("GET", BootstrapObjects.ServiceCidrs + "/kubernetes", default, null, cancellationToken);
        if (answer.Code == StatusCodes.Status404NotFound)
        {
            return;
        }

        // The controller manager reports on all other ServiceCIDRs.
        var stored = ApiDocument.Parse(answer.Demand().Body);
        if (stored.Spec?.GetArray("cidrs")?.Strings.Contains(ServiceRange.Parse(_options.ServiceClusterIPRange).First.ToString()) == true)
        {
            var ready = new ApiObject { ["type"] = "Ready", ["status"] = "True", ["message"] = "Kubernetes default Service CIDR is ready" };
            try
            {
                await _loopback.ReportAsync(stored, "kubernetes-service-cidr-controller", ready, _time.GetUtcNow(), cancellationToken);
            }
            catch (ApiStatusException e)
            {
                // A policy that refuses this must not keep the server from getting ready.
                _log.LogWarning("ServiceCIDR kubernetes is not marked as ready: {Cause}", e.Message);
            }
        }
    }

    private Task EnsureAuthenticationInfoAsync(CancellationToken cancellationToken) =>
        _objects.EnsureAsync([_desired.AuthenticationInfo() with { Repair = BootstrapObjects.PublishAuthenticationInfo }], cancellationToken);
}
