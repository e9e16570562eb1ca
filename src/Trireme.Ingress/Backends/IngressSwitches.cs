using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Pods;

namespace Trireme.Ingress.Backends;

/// <summary>The current values of the cluster's switches for the ingress. Thread-safe.</summary>
internal sealed class IngressSwitches
{
    private volatile bool _ejects = true;
    private volatile bool _retries = true;

    public bool Ejects => _ejects;

    public bool Retries => _retries;

    public void Update(ObjectMeta? kubeSystem)
    {
        _ejects = FailoverSwitch.IngressEjection.IsOn(kubeSystem);
        _retries = FailoverSwitch.IngressRetries.IsOn(kubeSystem);
    }
}
