using System.Net;
using Trireme.Api.Documents;
using Trireme.Client;
using Trireme.Cluster.Diagnostics;
using Trireme.Cluster.Redaction;
using Trireme.Primitives;

namespace Trireme.Cluster.Support;

/// <summary>Lists API objects for a support bundle. Secrets and ConfigMaps are read only for masking.</summary>
internal sealed class ApiCollector(IApiClient client, TimeProvider time)
{
    private const int MaxListBytes = 128 << 20;

    private static readonly TimeSpan s_pageTimeout = TimeSpan.FromSeconds(8);
    private static readonly (string Prefix, string Resources)[] s_lists =
    [
        (
            "/api/v1",
            "secrets configmaps nodes namespaces pods events services persistentvolumes persistentvolumeclaims"
        ),
        ("/apis/apps/v1", "deployments replicasets statefulsets daemonsets"),
        ("/apis/batch/v1", "jobs cronjobs"),
        ("/apis/coordination.k8s.io/v1", "leases"),
        ("/apis/discovery.k8s.io/v1", "endpointslices"),
        ("/apis/networking.k8s.io/v1", "ingresses networkpolicies"),
        ("/apis/policy/v1", "poddisruptionbudgets"),
        ("/apis/storage.k8s.io/v1", "storageclasses volumeattachments"),
        ("/apis/admissionregistration.k8s.io/v1", "mutatingwebhookconfigurations validatingwebhookconfigurations"),
    ];

    private readonly ObjectFilter _filter = new();
    private readonly Lock _lock = new();
    private readonly HashSet<string> _listed = [];

    public void AddTo(ReportBuilder parts)
    {
        foreach (var (prefix, resources) in s_lists)
        {
            foreach (var resource in resources.Split(' '))
            {
                parts.Add($"{resource}.json", stop => ListAsync(prefix, resource, stop));
            }
        }
    }

    /// <summary>Adds the private values seen so far, and returns whether their main sources could be listed.</summary>
    public bool AddTo(KnownSecrets secrets)
    {
        lock (_lock)
        {
            _filter.AddTo(secrets);
            return _listed.IsSupersetOf(["secrets", "configmaps", "pods"]);
        }
    }

    // Trireme's own records hold status messages that the logs repeat. Its credentials are in Secrets.
    private static bool IsOwnRecord(ApiObject item) =>
        item.Find("metadata", "namespace")?.AsString() == "kube-system"
        && item.Find("metadata", "name")?.AsString()?.StartsWith("trireme-", StringComparison.Ordinal) == true;

    private async Task<string> ListAsync(string prefix, string resource, CancellationToken cancellationToken)
    {
        var kept = new ApiArray();
        var next = "";
        do
        {
            ApiNode page;
            try
            {
                var query = "limit=250" + (next.Length > 0 ? $"&continue={Uri.EscapeDataString(next)}" : "");
                page = await GetAsync($"{prefix}/{resource}?{query}", cancellationToken);
            }
            catch (Exception error) when (next.Length == 0 && ExpectedFailure.Is(error))
            {
                // Without quorum an API server still answers from its cache.
                page = await GetAsync($"{prefix}/{resource}?resourceVersion=0", cancellationToken);
            }

            next = page.Find("metadata", "continue")?.AsString() ?? "";
            lock (_lock)
            {
                foreach (var item in page["items"]?.AsArray()?.Objects ?? [])
                {
                    if (resource == "secrets")
                    {
                        _filter.ReadSecret(item);
                    }
                    else if (resource != "configmaps" || !IsOwnRecord(item))
                    {
                        kept.Add(_filter.Filter(item));
                    }
                }

                if (next.Length == 0)
                {
                    _listed.Add(resource);
                }
            }
        } while (next.Length > 0);

        return resource is "secrets" or "configmaps" ? "" : kept.ToString();
    }

    private Task<ApiNode> GetAsync(string path, CancellationToken cancellationToken) =>
        Deadline.RunAsync(
            s_pageTimeout,
            time,
            async stop =>
            {
                using var response = await client.SendAsync(HttpMethod.Get, path, null, null, stop);
                await response.Content.LoadIntoBufferAsync(MaxListBytes, stop);
                return response.StatusCode == HttpStatusCode.OK
                    ? ApiNode.Parse(await response.Content.ReadAsByteArrayAsync(stop))
                    : throw new IOException($"the API answered HTTP {(int)response.StatusCode}");
            },
            cancellationToken
        );
}
