using System.Globalization;
using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.Api.Disruption;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Policy.V1;
using Trireme.Api.Pods;
using Trireme.Api.Schema;
using Trireme.Api.Validation;
using Trireme.ApiServer.Admission;
using Trireme.ApiServer.Requests;
using Trireme.Component.Certificates;
using Trireme.Storage;

namespace Trireme.ApiServer.Registry.Subresources;

/// <summary>
/// Deletes a pod if its disruption budget allows. The budget is charged in the very transaction that deletes the pod, on the condition that neither has
/// changed since they were looked at: two evictions at two servers cannot both use the last one, and none is charged for a pod that stays.
/// </summary>
internal sealed class EvictionHandler(ResourceStore store, IResourceReader reader, TimeProvider time, string root) : ISubresourceHandler
{
    private const string Refused = "Cannot evict pod as it would violate the pod's disruption budget.";

    /// <summary>A budget with so many evictions under way that its controller is surely behind.</summary>
    private const int DisruptedPodsMax = 2000;

    private static readonly GroupResource s_budgets = new("policy", "poddisruptionbudget");

    /// <inheritdoc/>
    public async Task HandleAsync(HttpContext http, RequestInfo info, UserInfo user, RegisteredResource resource)
    {
        var request = WriteRequest.Create(http, info with { Verb = "delete", Subresource = "" }, user, resource);
        var (eviction, _) = await RequestBody.ReadAsync(request);
        if (eviction.ApiVersion is "policy/v1beta1")
        {
            eviction.ApiVersion = "policy/v1";
        }

        RequestBody.CheckKind(eviction, "policy/v1", "Eviction");
        if (eviction.Metadata.Name is { Length: > 0 } name && name != info.Name)
        {
            throw new ApiStatusException(ApiStatus.BadRequest("name in URL does not match name in Eviction object"));
        }

        var options = OptionsOf(eviction, http);
        request.View = new(admitted => admitted with { Operation = AdmissionOperation.Create, Subresource = info.Subresource, Object = eviction.Clone(), OldObject = null, Options = null });
        string? budget = null;
        ApiDocument? toReplace = null;

        // The evacuation of an unhealthy node does not wait.
        var mayWait = !request.DryRun && !options.DryRun && user.Name != ClusterIdentities.ControllerManager;
        try
        {
            await store.DeleteAsync(request, info.Name, options, async (pod, marked) =>
            {
                SetDisruptionTarget(marked);
                toReplace = null;

                // What does not run, or is ending already, disrupts nothing.
                if (pod.Metadata.IsTerminating || pod.Status?.GetString("phase") is "Pending" or "Succeeded" or "Failed")
                {
                    return [];
                }

                await StorageDrainGuard.CheckAsync(reader, pod.Root.GetObject("spec")?.GetString("nodeName"), time, http.RequestAborted);
                var verdict = mayWait
                    ? await SurgeDrainGuard.JudgeAsync(reader, ModelJson.Read<Pod>(pod.ToUtf8()), time.GetUtcNow(), http.RequestAborted)
                    : SurgeVerdict.Evict;
                toReplace = verdict is SurgeVerdict.Request or SurgeVerdict.EvictOrRequest ? pod : null;
                if (verdict is SurgeVerdict.Request or SurgeVerdict.Wait)
                {
                    throw SurgeDrainGuard.Refusal();
                }

                (budget, var change) = await ChargeAsync(pod, http.RequestAborted);
                return change;
            });
        }
        catch (ApiStatusException e) when (toReplace is not null && e.Status.Code == StatusCodes.Status429TooManyRequests)
        {
            await store.TryAnnotateAsync(request, toReplace, DrainMark.Annotation, new DrainMark(DrainState.Requested, time.GetUtcNow()).ToString());
            throw;
        }
        catch (ApiStatusException e) when (budget is not null && options.ResourceVersion is null && e.Status.Reason == "Conflict")
        {
            // Others were always faster. Whoever drains a node gives up at any refusal but this one, at which it tries again.
            throw new ApiStatusException(BeingProcessed(budget));
        }
        catch (StoreUnavailableException e) when (!e.MayHaveApplied)
        {
            // For the same reason: a drain outlives an election of the store.
            throw new ApiStatusException(ApiStatus.TooManyRequests($"The datastore is unavailable: {e.Message}", retryAfterSeconds: 0));
        }

        await ObjectResponse.WriteAsync(http, ApiStatus.Created());
    }

    private static DeleteOptions OptionsOf(ApiDocument eviction, HttpContext http)
    {
        const string IgnoreReadError = "ignoreStoreReadErrorWithClusterBreakingPotential";
        var options = eviction.Root.GetObject("deleteOptions") ?? [];
        if (options.GetBoolean(IgnoreReadError) == true)
        {
            var error = FieldError.Invalid(
                FieldPath.Of("deleteOptions", IgnoreReadError), ApiScalar.True, "can not be set for pod eviction, try after removing the option");
            throw new ApiStatusException(ApiStatus.Invalid(new GroupKind("policy", "Eviction"), eviction.Metadata.Name ?? "", [error]));
        }

        return DeleteOptions.Of(options, http.Request.Query["dryRun"].ToString());
    }

    /// <summary>Says on the pod why it ends; a Job counts such a failure apart.</summary>
    private void SetDisruptionTarget(ApiDocument pod)
    {
        var conditions = pod.Root.GetOrAddObject("status").GetOrAddArray("conditions");
        var condition = conditions.Objects.FirstOrDefault(c => c.GetString("type") == PodConditionType.DisruptionTarget);
        if (condition is null)
        {
            condition = new ApiObject();
            condition.Set("type", PodConditionType.DisruptionTarget);
            conditions.Add(condition);
        }

        if (condition.GetString("status") != "True")
        {
            condition.Set("status", "True");
            condition.Set("lastProbeTime", ApiScalar.Null);
            condition.Set("lastTransitionTime", KubernetesTime.Format(time.GetUtcNow()));
        }

        condition.Set("reason", "EvictionByEvictionAPI");
        condition.Set("message", "Eviction API: evicting");
    }

    /// <summary>Looks for the budget that protects the pod.</summary>
    /// <returns>Its name, and the change that charges it; nothing when no budget is touched.</returns>
    /// <exception cref="ApiStatusException">The budget does not allow the eviction now.</exception>
    private async ValueTask<(string? Budget, IReadOnlyList<(Condition, Operation)> Change)> ChargeAsync(ApiDocument pod, CancellationToken cancellationToken)
    {
        // Each time: after a conflict the budget is another one.
        await reader.WaitUntilCurrentAsync("policy", "poddisruptionbudgets", cancellationToken);
        var labels = (pod.Metadata.Labels ?? []).ToDictionary(l => l.Key, l => l.Value.AsString() ?? "", StringComparer.Ordinal);
        var budgets = reader.List("policy", "poddisruptionbudgets", pod.Metadata.Namespace)
            .Select(b => (Budget: ModelJson.Read<PodDisruptionBudget>(b.Json.Span), Version: new Revision(b.ResourceVersion)))
            .Where(b => DisruptionBudgets.Selects(b.Budget, labels))
            .ToList();
        if (budgets.Count == 0)
        {
            return (null, []);
        }

        if (budgets.Count > 1)
        {
            throw new ApiStatusException(new ApiStatus
            {
                Code = StatusCodes.Status500InternalServerError,
                Message = "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.",
            });
        }

        var (budget, version) = budgets[0];
        var status = budget.Status ??= new PodDisruptionBudgetStatus();
        if (!IsReady(pod) && (budget.Spec?.UnhealthyPodEvictionPolicy == "AlwaysAllow" || (status.CurrentHealthy >= status.DesiredHealthy && status.DesiredHealthy > 0)))
        {
            // It does not count among the healthy ones, so nothing is lost with it.
            return (budget.Metadata.Name, []);
        }

        Demand(budget, status);
        var now = time.GetUtcNow();
        status.DisruptionsAllowed--;
        DisruptionBudgets.SetAllowed(status, now);
        (status.DisruptedPods ??= [])[pod.Metadata.Name!] = now;
        budget.Metadata.ResourceVersion = null;
        var key = $"{root}policy/poddisruptionbudgets/{budget.Metadata.Namespace}/{budget.Metadata.Name}";
        return (budget.Metadata.Name, [(new Condition(key, version), Operation.Put(key, ModelJson.ToUtf8(budget)))]);
    }

    private static bool IsReady(ApiDocument pod) =>
        pod.Status?.GetArray("conditions")?.Objects.Any(c => c.GetString("type") == "Ready" && c.GetString("status") == "True") == true;

    /// <exception cref="ApiStatusException">The budget allows nothing now.</exception>
    private static void Demand(PodDisruptionBudget budget, PodDisruptionBudgetStatus status)
    {
        var name = budget.Metadata.Name!;
        if (status.ObservedGeneration < budget.Metadata.Generation)
        {
            throw new ApiStatusException(BeingProcessed(name));
        }

        if (status.DisruptionsAllowed < 0)
        {
            throw new ApiStatusException(ApiStatus.Forbidden(s_budgets, name, "pdb disruptions allowed is negative"));
        }

        if (status.DisruptedPods?.Count > DisruptedPodsMax)
        {
            throw new ApiStatusException(ApiStatus.Forbidden(
                s_budgets, name, "DisruptedPods map too big - too many evictions not confirmed by PDB controller"));
        }

        if (status.DisruptionsAllowed == 0)
        {
            throw new ApiStatusException(ApiStatus.DisruptionBudget(Refused, $"The disruption budget {name} {WhyNot(status)}"));
        }
    }

    private static string WhyNot(PodDisruptionBudgetStatus status)
    {
        var condition = status.Conditions?.Find(c => c.Type == DisruptionBudgets.Allowed);
        var message = condition is { Status: "False", Message.Length: > 0 } ? condition.Message : null;

        // First, because without a computation the numbers say nothing.
        return message is not null && condition!.Reason == DisruptionBudgets.SyncFailed
            ? $"does not allow evicting pods currently because it failed sync: {message}"
            : status.CurrentHealthy <= status.DesiredHealthy
                ? string.Create(CultureInfo.InvariantCulture, $"needs {status.DesiredHealthy} healthy pods and has {status.CurrentHealthy} currently")
                : message is not null
                    ? $"does not allow evicting pods currently ({condition!.Reason}): {message}"
                    : "does not allow evicting pods currently";
    }

    private static ApiStatus BeingProcessed(string budget) =>
        ApiStatus.DisruptionBudget(Refused, $"The disruption budget {budget} is still being processed by the server.", retryAfterSeconds: 10);
}
