using System.Text.Json;
using Trireme.Api;
using Trireme.Api.Documents;

namespace Trireme.Cluster.Redaction;

/// <summary>Reduces API objects to an allow-list of text fields, and remembers the private values it saw.</summary>
internal sealed class ObjectFilter
{
    private static readonly HashSet<string> s_allowedFields = Set(
        """
        accessModes address addresses addressType apiVersion architecture attacher bootID claimName clusterIP clusterIPs
        component concurrencyPolicy containerID containerRuntimeVersion controller dnsPolicy driver effect
        externalTrafficPolicy failurePolicy fieldPath finalizers fsType generateName holderIdentity host hostIP hostname
        image imageID imagePullPolicy ingressClassName internalTrafficPolicy ip ipFamilies ipFamilyPolicy kernelVersion
        key kind kubeletVersion maxSurge maxUnavailable message minAvailable mountPath name namespace nodeName
        nominatedNodeName operatingSystem operator osImage persistentVolumeName persistentVolumeReclaimPolicy phase
        podCIDR podCIDRs podIP podManagementPolicy policyTypes port preemptionPolicy priorityClassName protocol
        provisioner qosClass reason reclaimPolicy reportingComponent reportingInstance resourceVersion restartPolicy
        schedule schedulerName scheme secretName serviceAccountName sessionAffinity status storageClassName targetPort
        topologyKey type uid volumeBindingMode volumeMode volumeName whenUnsatisfiable zone cidr values
        acquireTime creationTimestamp deletionTimestamp eventTime finishedAt firstTimestamp lastHeartbeatTime
        lastTimestamp lastTransitionTime lastUpdateTime renewTime startedAt startTime timeAdded
        """
    );

    private static readonly HashSet<string> s_allowedMaps = Set(
        "allocatable capacity labels limits matchLabels nodeSelector requests selector"
    );

    private static readonly HashSet<string> s_privateFields = Set(
        """
        annotations args attachmentMetadata binaryData command data mountOptions options parameters stringData url value
        volumeAttributes
        """
    );

    private readonly HashSet<string> _public = [];
    private readonly HashSet<string> _private = [];
    private readonly HashSet<string> _secretData = [];

    /// <summary>A copy with the object's numbers, booleans and allowed text.</summary>
    public ApiNode Filter(ApiNode item) => Filter(item, "", "") ?? new ApiObject();

    /// <summary>Remembers the values of a Secret.</summary>
    public void ReadSecret(ApiNode secret)
    {
        Filter(secret["metadata"] ?? new ApiObject());
        foreach (var (key, value) in secret["data"]?.AsObject() ?? new ApiObject())
        {
            // Service account tokens carry the name of their namespace.
            if (key != "namespace" && value.AsString() is { } encoded)
            {
                _secretData.Add(encoded);
            }
        }
    }

    /// <summary>Adds the private values, Secrets first in case there are too many.</summary>
    public void AddTo(KnownSecrets secrets)
    {
        secrets.Public.UnionWith(_public);
        foreach (var encoded in _secretData.OrderBy(value => value.Length))
        {
            var decoded = TextDecoding.FromBase64(encoded);
            secrets.Add(System.Text.Encoding.Latin1.GetBytes(decoded));
            if (!decoded.Trim().Contains('\n', StringComparison.Ordinal))
            {
                secrets.AddExact(decoded.Trim());
            }
        }

        foreach (var value in _private.OrderBy(value => value.Length))
        {
            secrets.Add(value);
        }
    }

    internal static HashSet<string> Set(string words) => [.. words.Split(' ', '\n')];

    private ApiNode? Filter(ApiNode node, string field, string parent)
    {
        // A termination message is the container's own output.
        var isPrivate = s_privateFields.Contains(field) || (parent, field) is ("terminated", "message");
        if (isPrivate && !s_allowedMaps.Contains(parent))
        {
            Remember(node);
            return KnownSecrets.Mask;
        }

        switch (node)
        {
            case ApiObject fields:
                var copy = new ApiObject();
                foreach (var (name, value) in fields.Where(pair => pair.Key != "managedFields"))
                {
                    if (Filter(value, name, field) is { } kept)
                    {
                        copy.Set(name, kept);
                    }
                }

                return copy;
            case ApiArray items:
                return new ApiArray(items.Select(item => Filter(item, field, parent)).OfType<ApiNode>());
            case { Kind: not JsonValueKind.String }:
                return node;
            case var _ when s_allowedFields.Contains(field) || s_allowedMaps.Contains(parent):
                if (field != "message")
                {
                    _public.Add(node.AsString()!);
                }

                return node;
            default:
                return default;
        }
    }

    private void Remember(ApiNode node)
    {
        if (node.AsString() is { } text)
        {
            _private.Add(text);
        }

        // These annotations repeat the object or describe machines, so masking their words would blank the logs.
        var fields = node.AsObject()
            ?.Where(pair => pair.Key != WellKnownAnnotations.LastApplied)
            .Where(pair => !pair.Key.StartsWith("trireme.dev/", StringComparison.Ordinal));
        foreach (var child in fields?.Select(pair => pair.Value) ?? node.AsArray() ?? Enumerable.Empty<ApiNode>())
        {
            Remember(child);
        }
    }
}
