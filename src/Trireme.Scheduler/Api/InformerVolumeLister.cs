using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Client.Informers;
using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Api;

/// <summary>Answers from the informers' copies; they must be started afterwards.</summary>
internal sealed class InformerVolumeLister(IInformerFactory informers) : IVolumeLister
{
    private const string Index = "volumes";

    private readonly IIndexer<PersistentVolumeClaim> _claims = informers.For<PersistentVolumeClaim>().Indexer;
    private readonly IIndexer<PersistentVolume> _volumes = informers.For<PersistentVolume>().Indexer;
    private readonly IIndexer<StorageClass> _classes = informers.For<StorageClass>().Indexer;
    private readonly IIndexer<CSIDriver> _drivers = informers.For<CSIDriver>().Indexer;
    private readonly IIndexer<CSINode> _nodes = informers.For<CSINode>().Indexer;
    private readonly IIndexer<CSIStorageCapacity> _capacities = Indexed<CSIStorageCapacity>(informers, static c => c.StorageClassName);
    private readonly IIndexer<VolumeAttachment> _attachments = Indexed<VolumeAttachment>(informers, static a => a.Spec?.NodeName);

    public PersistentVolumeClaim? Claim(string @namespace, string name) => _claims.Get(@namespace, name);

    public PersistentVolume? Volume(string name) => _volumes.Get(null, name);

    public IEnumerable<PersistentVolume> Volumes() => _volumes.List();

    public StorageClass? Class(string name) => _classes.Get(null, name);

    public CSIDriver? Driver(string name) => _drivers.Get(null, name);

    public CSINode? DriversOf(string node) => _nodes.Get(null, node);

    public IEnumerable<CSIStorageCapacity> Capacities(string storageClass) => _capacities.ByIndex(Index, storageClass);

    public IEnumerable<VolumeAttachment> Attachments(string node) => _attachments.ByIndex(Index, node);

    private static IIndexer<T> Indexed<T>(IInformerFactory informers, Func<T, string?> key)
        where T : class, IKubernetesObject<T>
    {
        var indexer = informers.For<T>().Indexer;
        indexer.AddIndex(Index, obj => [key(obj) ?? ""]);
        return indexer;
    }
}
