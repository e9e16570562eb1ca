namespace Trireme.ApiServer.Admission;

/// <summary>
/// Nobody adds external addresses to a Service: whoever may write one draws the traffic of the whole cluster to that address to himself (CVE-2020-8554).
/// Off unless asked for, as in Kubernetes; addresses that a Service has already stay.
/// </summary>
internal sealed class DenyServiceExternalIPs : IAdmissionPlugin
{
    public const string PluginName = "DenyServiceExternalIPs";

    /// <inheritdoc/>
    public string Name => PluginName;

    /// <inheritdoc/>
    public ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (request.IsCore("services") && request.Object?.Spec?.GetArray("externalIPs") is { } wanted
            && wanted.Strings.Except(request.OldObject?.Spec?.GetArray("externalIPs")?.Strings ?? []).Any())
        {
            throw request.Forbidden("Use of external IPs is denied by admission control");
        }

        return ValueTask.CompletedTask;
    }
}
