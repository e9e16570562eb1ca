using Trireme.Api.Documents;

namespace Trireme.ApiServer.Registry.Strategies;

/// <summary>Nothing refers to a LimitRange, so that it need not be given a name.</summary>
internal sealed class LimitRangeStrategy : ResourceStrategy
{
    /// <inheritdoc/>
    public override void PrepareForCreate(WriteRequest request, ApiDocument obj)
    {
        base.PrepareForCreate(request, obj);
        obj.Metadata.Name ??= Guid.NewGuid().ToString();
    }
}
