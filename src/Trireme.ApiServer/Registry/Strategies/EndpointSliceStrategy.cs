using Trireme.Api.Documents;

namespace Trireme.ApiServer.Registry.Strategies;

/// <summary>Labels say whose a slice is: a change of them is a new generation.</summary>
internal sealed class EndpointSliceStrategy : ResourceStrategy
{
    public override bool IsNewGeneration(ApiDocument obj, ApiDocument old) => base.IsNewGeneration(obj, old) || !ApiNode.DeepEquals(obj.Metadata.Labels, old.Metadata.Labels);
}
