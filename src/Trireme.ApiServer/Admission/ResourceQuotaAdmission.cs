using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Admission;

/// <summary>
/// Refuses what would exceed a ResourceQuota. Usage is counted from the cache, and the quota's own version is part of the transaction:
/// what takes of one quota happens one after another, at whichever server, so nothing can slip through.
/// </summary>
/// <remarks>
/// Since everything that takes changes the quota, a cache that shows the quota's newest version shows everything that was taken before it. What is promised:
/// no creation, and no growth of a service, a claim or a pod, that is acknowledged by any server takes more than a quota which that server had heard of allows.
/// What is not: a quota that was made or lowered a moment ago may not be known at another server yet, and it never takes back what is there.
/// </remarks>
internal sealed class ResourceQuotaAdmission(ResourceLookup lookup, IResourceReader reader, QuotaBook book) : IAdmissionPlugin
{
    /// <inheritdoc/>
    public string Name => "ResourceQuota";

    /// <inheritdoc/>
    public async ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (!MayTakeMore(request) || request.Namespace is not { } @namespace || request.Object is not { } obj
            || reader.List("", "resourcequotas", @namespace).Count == 0 || IsExempt(request))
        {
            return;
        }

        await reader.WaitUntilCurrentAsync("", "resourcequotas", cancellationToken);
        var usage = QuotaUsage.Of(request.Resource, obj);
        var before = request.OldObject is { } old ? QuotaUsage.Of(request.Resource, old) : [];
        var traits = ScopeTraits.Of(obj);
        foreach (var quota in lookup.List("", "resourcequotas", @namespace))
        {
            if (QuotaScopes.Match(quota, request.Resource, traits))
            {
                // An object that moves into a scope is new to that quota.
                var wasCounted = request.OldObject is not null && QuotaScopes.Match(quota, request.Resource, ScopeTraits.Of(request.OldObject));
                Check(request, quota, usage, wasCounted ? before : []);
            }
        }
    }

    // Tenants decide how many endpoints the controllers write for them, so their quotas still bound those.
    private static bool IsExempt(AdmissionRequest request) =>
        (request is { Namespace: "kube-system" or "kube-public" or "kube-node-lease" } or { Namespace: "default", Name: "kubernetes" }) && RecoveryWrites.Include(request);

    /// <summary>Every creation takes something; of updates only those that can make a service, a claim or a pod larger, or move it into a scope.</summary>
    private static bool MayTakeMore(AdmissionRequest request) => request.Operation switch
    {
        AdmissionOperation.Create => request.Subresource.Length == 0,
        AdmissionOperation.Update => request.IsCore("services") || request.IsCore("persistentvolumeclaims")
            || (request.IsCore("pods") && request.OldObject?.Spec?["activeDeadlineSeconds"] is null && request.Object?.Spec?["activeDeadlineSeconds"] is not null)
            || request is { Subresource: "resize", Resource: { Group: "", Plural: "pods" } },
        _ => false,
    };

    private void Check(AdmissionRequest request, ApiDocument quota, Dictionary<string, decimal> usage, Dictionary<string, decimal> before)
    {
        var hard = quota.Spec?.GetObject("hard") ?? [];
        if (request.IsCore("pods") && QuotaUsage.Missing(request.Object!.Spec, hard.Select(h => h.Key)) is { } missing)
        {
            throw request.Forbidden($"failed quota: {quota.Metadata.Name}: {missing}");
        }

        var requested = hard.Select(h => h.Key).ToDictionary(r => r, r => book.Devices.Requested(r, request) ?? (usage.GetValueOrDefault(r) - before.GetValueOrDefault(r)))
            .Where(r => r.Value > 0).ToList();
        if (requested.Count == 0)
        {
            return;
        }

        var used = book.Used(request.Namespace!, quota, requested.Select(r => r.Key));
        List<Share> taken = [.. requested.Select(r => new Share(r.Key, ResourceFields.Read(hard, r.Key) ?? 0, used[r.Key], r.Value))];
        List<Share> exceeded = [.. taken.Where(s => s.Used + s.Requested > s.Hard)];
        if (exceeded.Count > 0)
        {
            throw request.Forbidden(
                $"exceeded quota: {quota.Metadata.Name}, requested: {Join(exceeded, e => e.Requested)}, used: {Join(exceeded, e => e.Used)}, limited: {Join(exceeded, e => e.Hard)}");
        }

        request.SideEffects.Add(book.Write(request.Namespace!, quota, taken.Select(s => KeyValuePair.Create(s.Resource, s.Used + s.Requested))));
    }

    private static string Join(IEnumerable<Share> shares, Func<Share, decimal> value) =>
        string.Join(",", shares.Select(s => $"{s.Resource}={QuotaUsage.Text(s.Resource, value(s))}"));

    /// <summary>One line of a quota: what it allows, what is taken already, and what the request takes.</summary>
    private readonly record struct Share(string Resource, decimal Hard, decimal Used, decimal Requested);
}
