using Trireme.Api.Devices;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Resource.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;
using ResourceClaim = Trireme.Api.Models.Resource.V1.ResourceClaim;

namespace Trireme.Controllers.ResourceClaims;

/// <summary>Creates a pod's claims from templates, and reserves claims for pods that bypassed the scheduler.</summary>
internal sealed class ResourceClaimController : Controller
{
    // Claims and templates share the index: a clash of names only causes a needless look.
    private const string ByReference = "resourceclaim";

    private readonly IIndexer<Pod> _pods;
    private readonly IIndexer<ResourceClaim> _claims;
    private readonly IIndexer<ResourceClaimTemplate> _templates;
    private readonly IEventRecorder _events;

    public ResourceClaimController(ControllerContext context)
        : base("resourceclaim-controller", context, 10)
    {
        _events = context.EventRecorder("resource_claim");
        _pods = context.Informers.For<Pod>().Indexer;
        _claims = context.Informers.For<ResourceClaim>().Indexer;
        _templates = context.Informers.For<ResourceClaimTemplate>().Indexer;
        _pods.AddIndex(ByReference, pod => pod.Spec?.ResourceClaims is null ? [] : References(pod));
        context.Informers.For<Pod>().AddEventHandler(new(OnPod, (_, pod) => OnPod(pod)));
        context
            .Informers.For<ResourceClaim>()
            .AddEventHandler(new(OnReferenced, (_, claim) => OnReferenced(claim), OnReferenced));
        context.Informers.For<ResourceClaimTemplate>().AddEventHandler(new(OnReferenced));
    }

    internal override async Task<ReconcileResult> ReconcileAsync(
        NamespacedName key,
        CancellationToken cancellationToken
    )
    {
        if (_pods.Get(key.Namespace, key.Name) is not { } pod || !NeedsClaims(pod))
        {
            return ReconcileResult.Done;
        }

        List<PodResourceClaimStatus> generated = [];
        foreach (var entry in pod.Spec!.ResourceClaims!)
        {
            var isRecorded = DeviceClaims.TryResolve(pod, entry, out var name);
            if (isRecorded && name is null)
            {
                continue;
            }

            name ??= DeviceClaims.GeneratedName(pod.Metadata, entry.Name!);
            var claim = entry.ResourceClaimTemplateName is null
                ? _claims.Get(key.Namespace, name)
                : await GenerateAsync(pod, entry, name, cancellationToken);
            if (claim is not null && !isRecorded)
            {
                generated.Add(new() { Name = entry.Name, ResourceClaimName = name });
            }

            var isUsable = claim is { Status.Allocation: not null, Metadata.DeletionTimestamp: null };
            if (isUsable && pod.Spec.NodeName is { Length: > 0 } && !claim!.IsReservedFor(pod))
            {
                var reserved = claim!.Clone();
                reserved.Reserve(pod);
                await Client.UpdateStatusAsync(reserved, cancellationToken);
            }
        }

        if (generated.Count > 0)
        {
            var body = GuardedPatch.Of(pod.Metadata, thisVersionOnly: false, beside: json =>
            {
                json.WritePropertyName("status");
                json.WriteRawValue(ModelJson.ToUtf8(new PodStatus { ResourceClaimStatuses = generated }));
            });
            await Client.PatchAsync<Pod>(
                key.Namespace,
                key.Name,
                Patch.StrategicMerge(body),
                "status",
                cancellationToken
            );
        }

        return ReconcileResult.Done;
    }

    private static bool NeedsClaims(Pod pod) => pod.Spec?.ResourceClaims is [_, ..] && pod.IsActive();

    private static IEnumerable<string> References(Pod pod) =>
        pod.Spec!.ResourceClaims!.Where(entry => entry.ResourceClaimTemplateName is not null)
            .SelectMany(entry =>
                new[] { entry.ResourceClaimTemplateName, DeviceClaims.GeneratedName(pod.Metadata, entry.Name!) }
            )
            .Union(DeviceClaims.NamesOf(pod))
            .Select(name => $"{pod.Metadata.Namespace}/{name}");

    /// <summary>The pod's own claim; null until a change of the claim or template allows another attempt.</summary>
    private async Task<ResourceClaim?> GenerateAsync(
        Pod pod,
        PodResourceClaim entry,
        string name,
        CancellationToken cancellationToken
    )
    {
        if (_claims.Get(pod.Metadata.Namespace, name) is { } existing)
        {
            return existing.IsOwnedBy(pod) ? existing : Fail($"ResourceClaim {name} was not created for this pod");
        }

        if (_templates.Get(pod.Metadata.Namespace, entry.ResourceClaimTemplateName!)?.Spec is not { } template)
        {
            return Fail($"ResourceClaimTemplate {entry.ResourceClaimTemplateName} not found");
        }

        var claim = new ResourceClaim
        {
            Metadata = new()
            {
                Namespace = pod.Metadata.Namespace,
                Name = name,
                Labels = template.Metadata?.Labels,
                Annotations = new(template.Metadata?.Annotations ?? [])
                {
                    [DeviceClaims.PodClaimAnnotation] = entry.Name!,
                },
                OwnerReferences = [OwnerReferences.ToController(pod)],
            },
            Spec = template.Spec,
        };
        try
        {
            return await Client.CreateAsync(claim, cancellationToken);
        }
        catch (ApiException e) when (e.IsAlreadyExists || PodControl.IsNamespaceTerminating(e))
        {
            return null;
        }
        catch (ApiException e)
        {
            Fail(e.Message);
            throw;
        }

        ResourceClaim? Fail(string reason)
        {
            _events.Event(pod, "Warning", "FailedResourceClaimCreation", $"Claim {entry.Name}: {reason}");
            return null;
        }
    }

    private void OnPod(Pod pod)
    {
        if (NeedsClaims(pod))
        {
            Enqueue(pod);
        }
    }

    private void OnReferenced(IKubernetesObject referenced)
    {
        foreach (var pod in _pods.ByIndex(ByReference, NamespacedName.Of(referenced).ToString()))
        {
            OnPod(pod);
        }
    }
}
