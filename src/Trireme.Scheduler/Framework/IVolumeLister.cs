using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;

namespace Trireme.Scheduler.Framework;

/// <summary>What plugins know of volumes. Answers come from memory and may be a moment old.</summary>
internal interface IVolumeLister
{
    /// <summary>The claim; null when it is not known.</summary>
    PersistentVolumeClaim? Claim(string @namespace, string name);

    /// <summary>The volume; null when it is not known.</summary>
    PersistentVolume? Volume(string name);

    /// <summary>All volumes.</summary>
    IEnumerable<PersistentVolume> Volumes();

    /// <summary>The class; null when it is not known.</summary>
    StorageClass? Class(string name);

    /// <summary>What a CSI driver says of itself; null when it says nothing.</summary>
    CSIDriver? Driver(string name);

    /// <summary>The CSI drivers of a node; null when it has none.</summary>
    CSINode? DriversOf(string node);

    /// <summary>What drivers say of the room that a class has.</summary>
    IEnumerable<CSIStorageCapacity> Capacities(string storageClass);

    /// <summary>What is attached to a node, or on its way there or back.</summary>
    IEnumerable<VolumeAttachment> Attachments(string node);
}
