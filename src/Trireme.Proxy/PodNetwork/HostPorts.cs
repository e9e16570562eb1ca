using System.Text.Json.Nodes;
using Microsoft.Extensions.Logging;
using Trireme.Primitives.Processes;

namespace Trireme.Proxy.PodNetwork;

/// <summary>Restores the host ports of running pods by calling the portmap plugin as the runtime did.</summary>
/// <remarks>The rules stay the plugin's own, so the runtime removes them with the pod, also after a rollback.</remarks>
internal sealed class HostPorts(string pluginFolder, ILogger logger)
{
    private static readonly TimeSpan s_pluginTimeout = TimeSpan.FromSeconds(30);

    private readonly Dictionary<string, PodAttachment> _restored = [];

    /// <summary>Restores what is missing and checks the result. Returns null on success, else the first error.</summary>
    /// <param name="pods">The running pods that have host ports.</param>
    /// <param name="cancellationToken">Cancels the work.</param>
    public async Task<string?> SyncAsync(List<PodAttachment> pods, CancellationToken cancellationToken)
    {
        // A pod may have been torn down while its rules were being restored. They would shadow its successor's.
        string? firstError = null;
        foreach (
            var gone in _restored.Values.ExceptBy(pods.Select(pod => pod.ContainerId), pod => pod.ContainerId).ToList()
        )
        {
            var error = await CallPluginAsync("DEL", gone, cancellationToken);
            firstError ??= error;
            if (error is null)
            {
                _restored.Remove(gone.ContainerId);
            }
        }

        var broken = await FindBrokenAsync(pods, cancellationToken);
        foreach (var pod in broken)
        {
            logger.LogWarning("Restoring the host ports of sandbox {Sandbox}", pod.ContainerId);
            if (!_restored.TryAdd(pod.ContainerId, pod))
            {
                // The nftables backend appends its rules without looking, so repeated repairs would pile them up.
                _ = await CallPluginAsync("DEL", pod, cancellationToken);
            }

            var error = await CallPluginAsync("ADD", pod, cancellationToken);
            firstError ??= error;
        }

        var left = await FindBrokenAsync(broken, cancellationToken);
        return firstError ?? (left.Count > 0 ? $"host ports of sandbox {left[0].ContainerId} are still missing" : null);
    }

    /// <summary>Removes a pod's rules, which another network's teardown would not find.</summary>
    public async Task RemoveAsync(PodAttachment pod, CancellationToken cancellationToken)
    {
        if (await CallPluginAsync("DEL", pod, cancellationToken) is { } error)
        {
            logger.LogWarning("Failed to remove the host ports of sandbox {Sandbox}: {Reason}", pod.ContainerId, error);
        }
    }

    private static async Task<List<PodAttachment>> FindBrokenAsync(
        List<PodAttachment> pods,
        CancellationToken cancellationToken
    )
    {
        var families = pods.SelectMany(pod => pod.Addresses).Select(own => own.Address.AddressFamily).Distinct();
        var rules = await Task.WhenAll(families.Select(family => HostPortRules.ReadAsync(family, cancellationToken)));
        return pods.FindAll(pod => !rules.All(ofFamily => ofFamily.Serve(pod)));
    }

    private async Task<string?> CallPluginAsync(string command, PodAttachment pod, CancellationToken cancellationToken)
    {
        var config = new JsonObject
        {
            ["cniVersion"] = pod.Result.Text("cniVersion"),
            ["name"] = CniConfig.Network,
            ["type"] = "portmap",
            ["prevResult"] = JsonObject.Create(pod.Result),
            ["runtimeConfig"] = new JsonObject
            {
                ["portMappings"] = new JsonArray(
                    pod.PortMappings.Select(mapping => JsonNode.Parse(mapping.GetRawText())).ToArray()
                ),
            },
        };
        var plugin = new ChildProcess(Path.Combine(pluginFolder, "portmap"), [], s_pluginTimeout)
        {
            Input = config.ToJsonString(),
            Environment =
            {
                ["CNI_COMMAND"] = command,
                ["CNI_CONTAINERID"] = pod.ContainerId,
                ["CNI_NETNS"] = command == "ADD" ? pod.NetworkNamespace : null,
                ["CNI_IFNAME"] = pod.InterfaceName,
                ["CNI_PATH"] = pluginFolder,
            },
        };
        var result = await plugin.RunAsync(cancellationToken);

        // CNI plugins report errors on standard output.
        return result.Succeeded ? null : $"portmap {command}: {result.Error} {result.Output.ReplaceLineEndings(" ")}";
    }
}
