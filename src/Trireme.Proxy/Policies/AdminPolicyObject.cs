using System.Text.Json;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Meta.V1;

namespace Trireme.Proxy.Policies;

/// <summary>A policy of the group <c>policy.networking.k8s.io</c>. Its definition is the user's, and may be of any age: the spec is kept as it comes.</summary>
internal abstract class AdminPolicyObject : IKubernetesObject
{
    protected const string Group = "policy.networking.k8s.io";

    public string? ApiVersion { get; set; }

    public string? Kind { get; set; }

    public ObjectMeta Metadata { get; set; } = new();

    public ApiNode? Spec { get; private set; }

    public void Write(Utf8JsonWriter writer) => throw new InvalidOperationException("A policy that was read in part cannot be written");

    protected static T ReadAs<T>(ref ModelReader reader)
        where T : AdminPolicyObject, IKubernetesObject<T>, new()
    {
        AdminPolicyObject value = new T { ApiVersion = T.Resource.ApiVersion, Kind = T.Resource.Kind };
        reader.BeginObject();
        while (reader.NextProperty())
        {
            if (reader.PropertyName.SequenceEqual("metadata"u8))
            {
                reader.Advance();
                value.Metadata = ObjectMeta.Read(ref reader);
            }
            else if (reader.PropertyName.SequenceEqual("spec"u8))
            {
                reader.Advance();
                value.Spec = ApiNode.Parse(reader.ReadRaw().Utf8.Span);
            }
            else
            {
                reader.SkipProperty();
            }
        }

        return (T)value;
    }
}

/// <summary>The administrator's word before that of NetworkPolicies.</summary>
internal sealed class AdminNetworkPolicy : AdminPolicyObject, IKubernetesObject<AdminNetworkPolicy>
{
    public static ResourceInfo Resource { get; } = new(Group, "v1alpha1", nameof(AdminNetworkPolicy), "adminnetworkpolicies", false);

    public static AdminNetworkPolicy Read(ref ModelReader reader) => ReadAs<AdminNetworkPolicy>(ref reader);
}

/// <summary>The administrator's word for pods that no NetworkPolicy is about.</summary>
internal sealed class BaselineAdminNetworkPolicy : AdminPolicyObject, IKubernetesObject<BaselineAdminNetworkPolicy>
{
    public static ResourceInfo Resource { get; } = new(Group, "v1alpha1", nameof(BaselineAdminNetworkPolicy), "baselineadminnetworkpolicies", false);

    public static BaselineAdminNetworkPolicy Read(ref ModelReader reader) => ReadAs<BaselineAdminNetworkPolicy>(ref reader);
}

/// <summary>The successor of both, which names its tier.</summary>
internal sealed class ClusterNetworkPolicy : AdminPolicyObject, IKubernetesObject<ClusterNetworkPolicy>
{
    public static ResourceInfo Resource { get; } = new(Group, "v1alpha2", nameof(ClusterNetworkPolicy), "clusternetworkpolicies", false);

    public static ClusterNetworkPolicy Read(ref ModelReader reader) => ReadAs<ClusterNetworkPolicy>(ref reader);
}
