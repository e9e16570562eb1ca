using Grpc.Core;
using Microsoft.Extensions.Logging;
using Trireme.Api.Volumes;
using Trireme.Kubelet.Plugins.V1;

namespace Trireme.Volumes.Nodes;

/// <summary>Answers the kubelet's plugin discovery.</summary>
internal sealed class RegistrationService(string socket, ILogger logger) : Registration.RegistrationBase
{
    public override Task<PluginInfo> GetInfo(NoFields request, ServerCallContext context) =>
        Task.FromResult(
            new PluginInfo
            {
                Type = "CSIPlugin",
                Name = ReplicatedStorage.Driver,
                Endpoint = socket,
                SupportedVersions = { "1.0.0" },
            }
        );

    public override Task<NoFields> NotifyRegistrationStatus(RegistrationStatus request, ServerCallContext context)
    {
        if (!request.PluginRegistered)
        {
            logger.LogWarning("The kubelet rejected the volume plugin: {Error}", request.Error);
        }

        return Task.FromResult(new NoFields());
    }
}
