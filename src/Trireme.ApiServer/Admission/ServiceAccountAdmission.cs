using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Pods;

namespace Trireme.ApiServer.Admission;

/// <summary>
/// Every pod acts as a service account, whose token, namespace and cluster CA are mounted into its containers; but for mirror pods, which have no part in the API.
/// </summary>
internal sealed class ServiceAccountAdmission(ResourceLookup lookup, NameGenerator names, TimeProvider time) : IAdmissionPlugin
{
    private const string EnforceSecretsAnnotation = "kubernetes.io/enforce-mountable-secrets";
    private const string MountPath = "/var/run/secrets/kubernetes.io/serviceaccount";
    private const string VolumePrefix = "kube-api-access-";

    /// <summary>The default account is made by a controller shortly after its namespace: wait a second for it.</summary>
    private const int DefaultAccountAttempts = 10;

    private static readonly TimeSpan s_retry = TimeSpan.FromMilliseconds(100);

    private static readonly ApiNode s_projection = ApiNode.Parse(
        $$$"""
        {"sources":[
        {"serviceAccountToken":{"expirationSeconds":{{{ClusterDefaults.PodTokenSeconds}}},"path":"token"}},
        {"configMap":{"name":"kube-root-ca.crt","items":[{"key":"ca.crt","path":"ca.crt"}]}},
        {"downwardAPI":{"items":[{"path":"namespace","fieldRef":{"apiVersion":"v1","fieldPath":"metadata.namespace"}}]}}
        ],"defaultMode":420}
        """);

    /// <inheritdoc/>
    public string Name => "ServiceAccount";

    /// <inheritdoc/>
    public async ValueTask MutateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (request.Operation != AdmissionOperation.Create || !request.IsCore("pods") || request.Object is not { } pod)
        {
            return;
        }

        if (IsMirror(pod))
        {
            // Before validation, which would only miss the name of an account.
            await ValidateAsync(request, cancellationToken);
            return;
        }

        var spec = pod.Root.GetOrAddObject("spec");
        var name = spec.GetString("serviceAccountName") is { Length: > 0 } given ? given
            : spec.GetString("serviceAccount") is { Length: > 0 } old ? old : "default";
        spec.Set("serviceAccountName", name);
        if (NameRules.PathSegmentName(name) is [_, ..] problems)
        {
            throw request.Forbidden($"error looking up service account {request.Namespace}/{name}: invalid resource name \"{name}\": [{string.Join(' ', problems)}]");
        }

        var account = await FindAsync(request, name, cancellationToken)
            ?? throw request.Forbidden($"error looking up service account {request.Namespace}/{name}: serviceaccount \"{name}\" not found");

        if ((spec.GetBoolean("automountServiceAccountToken") ?? account["automountServiceAccountToken"]?.AsBoolean()) != false)
        {
            Mount(spec);
        }

        if (spec.GetArray("imagePullSecrets") is null or { Count: 0 } && account["imagePullSecrets"] is ApiArray { Count: > 0 } secrets)
        {
            spec.Set("imagePullSecrets", secrets.DeepClone());
        }
    }

    /// <inheritdoc/>
    public async ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (request.Resource is not { Group: "", Plural: "pods" } || request.Object is not { Spec: { } spec } pod
            || (request.Operation, request.Subresource) is not ((AdmissionOperation.Create, "") or (AdmissionOperation.Update, "ephemeralcontainers")))
        {
            return;
        }

        if (IsMirror(pod))
        {
            // What a pod names its node may read, and nodes make mirror pods: a node would choose its own rights.
            if (PodReferences.NeededOf(pod) is { } needed)
            {
                throw request.Forbidden($"a mirror pod may not reference {needed}");
            }

            return;
        }

        var name = spec.GetString("serviceAccountName") ?? "";
        if (await lookup.FindSharedAsync("", "serviceaccounts", request.Namespace, name, cancellationToken) is { } account
            && account.Metadata.GetAnnotation(EnforceSecretsAnnotation) is "true" or "True" or "TRUE" or "t" or "T" or "1")
        {
            DemandMountable(request, spec, account);
        }
    }

    /// <summary>Holds a pod to the secrets that its account lists, in whatever way it asks for them (CVE-2023-2728, CVE-2024-3177: two ways had been forgotten).</summary>
    private static void DemandMountable(AdmissionRequest request, ApiObject spec, ApiDocument account)
    {
        HashSet<string?> Listed(string list) => [.. (account[list]?.AsArray()?.Objects ?? []).Select(s => s.GetString("name"))];
        var name = account.Metadata.Name;
        if (PodReferences.MountedSecrets(spec).Except(Listed("secrets")).FirstOrDefault() is { } secret)
        {
            throw request.Forbidden($"secret \"{secret}\" is not allowed because service account {name} does not reference that secret");
        }

        if (PodReferences.PullSecrets(spec).Except(Listed("imagePullSecrets")).FirstOrDefault() is { } pull)
        {
            throw request.Forbidden($"imagePullSecret \"{pull}\" is not allowed because service account {name} does not reference that imagePullSecret");
        }
    }

    private static bool IsMirror(ApiDocument pod) => pod.Metadata.Annotations?.ContainsKey(PodStates.MirrorAnnotation) == true;

    private async ValueTask<ApiDocument?> FindAsync(AdmissionRequest request, string name, CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            var account = await lookup.FindSharedAsync("", "serviceaccounts", request.Namespace, name, cancellationToken);
            if (account is not null || name != "default" || attempt == DefaultAccountAttempts)
            {
                return account;
            }

            await Task.Delay(s_retry, time, cancellationToken);
        }
    }

    private void Mount(ApiObject spec)
    {
        var volume = spec.GetArray("volumes")?.Objects.FirstOrDefault(
            v => v.GetString("name")?.StartsWith(VolumePrefix, StringComparison.Ordinal) == true)?.GetString("name");
        var isNew = volume is null;
        volume ??= VolumePrefix + names.Suffix();
        var used = false;
        foreach (var list in (string[])["initContainers", "containers"])
        {
            foreach (var container in spec.GetArray(list)?.Objects ?? [])
            {
                if (container.GetArray("volumeMounts")?.Objects.Any(m => m.GetString("mountPath") == MountPath) == true)
                {
                    continue;
                }

                var mount = new ApiObject();
                mount.Set("name", volume);
                mount.Set("readOnly", true);
                mount.Set("mountPath", MountPath);
                container.GetOrAddArray("volumeMounts").Add(mount);
                used = true;
            }
        }

        if (used && isNew)
        {
            spec.GetOrAddArray("volumes").Add(new ApiObject { { "name", volume }, { "projected", s_projection.DeepClone() } });
        }
    }
}
