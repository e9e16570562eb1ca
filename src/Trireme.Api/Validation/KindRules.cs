using Trireme.Api.Schema;

namespace Trireme.Api.Validation;

/// <summary>Judges an object beside what it was.</summary>
internal delegate void ChangeRule(Place now, Place old);

/// <summary>The rules of a built-in kind: for all its objects, for changes of them and of their status, for new ones alone.</summary>
internal readonly record struct KindRules(Action<Place>? Always, ChangeRule? Update = null, ChangeRule? Status = null, Action<Place>? Create = null)
{
    private static readonly Dictionary<string, KindRules> s_byKind = new()
    {
        ["Pod"] = new(PodValidation.Pod, PodUpdateValidation.Update, StatusValidation.Pod, PodValidation.Create),
        ["PodTemplate"] = new(root => PodValidation.Template(root["template"])),
        ["ReplicationController"] = new(WorkloadValidation.ReplicationController, Status: StatusValidation.Replicas),
        ["Deployment"] = new(WorkloadValidation.Deployment, KeepInSpec("selector"), StatusValidation.Replicas),
        ["ReplicaSet"] = new(WorkloadValidation.ReplicaSet, KeepInSpec("selector"), StatusValidation.Replicas),
        ["DaemonSet"] = new(WorkloadValidation.DaemonSet, KeepInSpec("selector"), StatusValidation.Counts),
        ["StatefulSet"] = new(WorkloadValidation.StatefulSet, WorkloadValidation.UpdateStatefulSet, StatusValidation.Replicas, WorkloadValidation.ClaimTemplates),
        ["ControllerRevision"] = new(root => root["revision"].NotNegative(), Keep("data"), Create: WorkloadValidation.RevisionData),
        ["Job"] = new(JobValidation.Job, JobValidation.Update, JobStatusValidation.Validate, JobValidation.Create),
        ["CronJob"] = new(JobValidation.CronJob),
        ["HorizontalPodAutoscaler"] = new(AutoscalerValidation.Validate, Status: StatusValidation.Counts),
        ["PodDisruptionBudget"] = new(PolicyValidation.DisruptionBudget, Status: StatusValidation.Counts),
        ["Service"] = new(ServiceValidation.Validate, ServiceValidation.Update, StatusValidation.Service),
        ["Endpoints"] = new(ServiceValidation.Endpoints),
        ["EndpointSlice"] = new(ServiceValidation.EndpointSlice, Keep("addressType")),
        ["Ingress"] = new(NetworkValidation.Ingress, Status: StatusValidation.LoadBalancer),
        ["IngressClass"] = new(NetworkValidation.IngressClass, KeepInSpec("controller")),
        ["NetworkPolicy"] = new(NetworkValidation.NetworkPolicy),
        ["IPAddress"] = new(NetworkValidation.IPAddress, KeepInSpec("parentRef")),
        ["ServiceCIDR"] = new(null, NetworkValidation.UpdateServiceRanges, Create: NetworkValidation.ServiceRanges),
        ["ConfigMap"] = new(ConfigValidation.ConfigMap, ConfigValidation.Update),
        ["Secret"] = new(ConfigValidation.Secret, Keep("type") + ConfigValidation.Update),
        ["PersistentVolumeClaim"] = new(root => StorageValidation.Claim(root["spec"]), StorageValidation.UpdateClaim, (root, _) => StatusValidation.Amounts(root)),
        ["PersistentVolume"] = new(StorageValidation.Volume, StorageValidation.UpdateVolume),
        ["StorageClass"] = new(StorageValidation.StorageClass, Keep("provisioner", "parameters", "reclaimPolicy", "volumeBindingMode")),
        ["VolumeAttributesClass"] = new(StorageValidation.AttributesClass, Forbid(field => $"updates to {field} are forbidden.", "driverName", "parameters")),
        ["VolumeAttachment"] = new(StorageValidation.Attachment, Keep("spec")),
        ["CSIDriver"] = new(StorageValidation.Driver, KeepInSpec("attachRequired", "volumeLifecycleModes")),
        ["CSINode"] = new(StorageValidation.DriversOfNode, StorageValidation.UpdateDriversOfNode),
        ["CSIStorageCapacity"] = new(StorageValidation.Capacity, Keep("nodeTopology", "storageClassName")),
        ["ResourceQuota"] = new(ResourceValidation.Quota, KeepInSpec("scopes")),
        ["LimitRange"] = new(ResourceValidation.LimitRange),
        ["Namespace"] = new(PolicyValidation.Namespace, Status: StatusValidation.Namespace),
        ["Node"] = new(PolicyValidation.Node, PolicyValidation.UpdateNode, (root, _) => StatusValidation.Amounts(root), StatusValidation.Amounts),
        ["PriorityClass"] = new(PolicyValidation.PriorityClass, Forbid(_ => "may not be changed in an update.", "value") + Keep("preemptionPolicy")),
        ["RuntimeClass"] = new(PolicyValidation.RuntimeClass, Keep("handler")),
        ["Lease"] = new(PolicyValidation.Lease),
        ["Event"] = new(EventValidation.Validate, EventValidation.Update, Create: EventValidation.Create),
        ["Role"] = new(AccessValidation.Role),
        ["ClusterRole"] = new(AccessValidation.Role),
        ["RoleBinding"] = new(AccessValidation.Binding, AccessValidation.UpdateBinding),
        ["ClusterRoleBinding"] = new(AccessValidation.Binding, AccessValidation.UpdateBinding),
        ["CertificateSigningRequest"] = new(AccessValidation.SigningRequest, Keep("spec"), AccessValidation.SigningStatus),
        ["ClusterTrustBundle"] = new(TrustBundleValidation.Validate, KeepInSpec("signerName")),
        ["PodCertificateRequest"] = new(null, Keep("spec"), PodCertificateValidation.Status, PodCertificateValidation.Create),
        ["StorageVersionMigration"] = new(MigrationValidation.Validate, Keep("spec"), MigrationValidation.Status),
        ["SubjectAccessReview"] = new(AccessValidation.Review),
        ["SelfSubjectAccessReview"] = new(AccessValidation.Review),
        ["LocalSubjectAccessReview"] = new(AccessValidation.Review),
        ["FlowSchema"] = new(FlowControlValidation.Schema),
        ["PriorityLevelConfiguration"] = new(FlowControlValidation.Level),
        ["DeviceClass"] = new(DeviceValidation.Class),
        ["ResourceClaim"] = new(null, Keep("spec"), ClaimStatusValidation.Validate, DeviceValidation.Claim),
        ["ResourceClaimTemplate"] = new(DeviceValidation.ClaimTemplate, Keep("spec")),
        ["ResourceSlice"] = new(DeviceValidation.Slice, KeepInSpec("driver", "nodeName") + ((now, old) => now["spec"]["pool"].Keep(old["spec"]["pool"], "name"))),
        ["ValidatingWebhookConfiguration"] = new(WebhookValidation.Configuration),
        ["MutatingWebhookConfiguration"] = new(WebhookValidation.Configuration),
        ["ValidatingAdmissionPolicy"] = new(AdmissionPolicyValidation.Validating),
        ["MutatingAdmissionPolicy"] = new(AdmissionPolicyValidation.Mutating),
        ["ValidatingAdmissionPolicyBinding"] = new(AdmissionPolicyValidation.Binding),
        ["MutatingAdmissionPolicyBinding"] = new(AdmissionPolicyValidation.Binding),
        ["APIService"] = new(ApiServiceValidation.Validate),
        ["CustomResourceDefinition"] = new(CustomResourceDefinitionValidation.Validate, CustomResourceDefinitionValidation.Update, Create: CustomResourceDefinitionValidation.Create),
    };

    public static KindRules Of(ResourceDefinition resource) => resource.IsCustom ? default : s_byKind.GetValueOrDefault(resource.Kind);

    private static ChangeRule Keep(params string[] fields) => (now, old) => now.Keep(old, fields);

    private static ChangeRule KeepInSpec(params string[] fields) => (now, old) => now["spec"].Keep(old["spec"], fields);

    private static ChangeRule Forbid(Func<string, string> detail, params string[] fields) =>
        (now, old) => Array.ForEach(fields, field => now[field].ForbiddenIf(now[field].Differs(old[field]), detail(field)));
}
