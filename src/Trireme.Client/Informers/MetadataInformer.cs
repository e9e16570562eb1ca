using Microsoft.Extensions.Logging;
using Trireme.Api.Models;

namespace Trireme.Client.Informers;

/// <summary>
/// A <see cref="ISharedInformer{T}"/> over one resource, of whose objects it knows identity, owners and state of deletion. Its owner decides how long it runs: resources come and go.
/// </summary>
public sealed class MetadataInformer
{
    private readonly SharedInformer<PartialObjectMetadata> _informer;

    internal MetadataInformer(IApiClient client, ResourceInfo resource, ILogger logger, TimeProvider time, Random random)
    {
        _informer = new SharedInformer<PartialObjectMetadata>(new MetadataListWatch(client, resource), new ListOptions(), logger, time, random);
    }

    public ISharedInformer<PartialObjectMetadata> Informer => _informer;

    public Task RunAsync(CancellationToken cancellationToken) => _informer.RunAsync(cancellationToken);
}
