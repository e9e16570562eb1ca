using Trireme.Api.Models.Core.V1;
using Trireme.Component.Checkpoints;
using Trireme.Primitives;

namespace Trireme.Kubelet.Images.Mirror;

/// <summary>The records of the images that this node's pods use or recently used.</summary>
internal sealed class OwnRecords(string node, CheckpointStore files, TimeProvider time)
{
    private const string Folder = "own";

    private readonly Lock _lock = new();
    private readonly Dictionary<string, ImageRecord> _records = files
        .List(Folder)
        .Select(name => ImageRecord.Parse(files.Load(Path.Combine(Folder, name)) ?? []))
        .OfType<ImageRecord>()
        .Where(r => r.Node == node)
        .DistinctBy(r => r.Key)
        .ToDictionary(r => r.Key, StringComparer.Ordinal);

    public Wakeup Changed { get; } = new(time);

    public IReadOnlyList<ImageRecord> All
    {
        get
        {
            lock (_lock)
            {
                return [.. _records.Values];
            }
        }
    }

    /// <summary>Records a pod's image. An imported image has no repository digest and is skipped.</summary>
    public void Add(Pod pod, ImageReference name, Cri.V1.Image image, string? secret)
    {
        var prefix = $"{name.Registry}/{name.Repository}@";
        var pulled = image.RepoDigests.FirstOrDefault(d =>
            d.StartsWith(prefix + name.Digest, StringComparison.Ordinal)
        );
        if (pulled is not null && !pod.IsStatic())
        {
            Add(
                new ImageRecord
                {
                    Node = node,
                    Image = name.ToString(),
                    Digest = pulled[prefix.Length..],
                    ImageId = image.Id,
                    Pod = PodIdentity.Of(pod),
                    Revision = PodRevision.Of(pod, name.ToString()),
                    Secret = secret,
                    FromRegistry = true,
                    Renewed = time.GetUtcNow(),
                }
            );
        }
    }

    /// <summary>Records that a pod was given the image of an existing record.</summary>
    public void Repeat(Pod pod, ImageRecord record) =>
        Add(
            record with
            {
                Node = node,
                Pod = PodIdentity.Of(pod),
                Revision = PodRevision.Of(pod, record.Image),
                FromRegistry = record.FromRegistry && record.Node == node,
                Renewed = time.GetUtcNow(),
            }
        );

    /// <summary>Renews and returns the records that these pods need, and deletes the expired ones.</summary>
    public IReadOnlyList<ImageRecord> Renew(IReadOnlyList<Pod> pods)
    {
        var now = time.GetUtcNow();
        var accounts = pods.ToLookup(p => (p.Namespace(), PodIdentity.Of(p).ServiceAccount));
        var needed = new List<ImageRecord>();
        lock (_lock)
        {
            foreach (var (key, record) in _records.ToList())
            {
                var users = accounts[(record.Pod.Namespace, record.Pod.ServiceAccount)]
                    .Where(p => PodIdentity.Uses(p, record.Image))
                    .ToList();
                needed.AddRange(AddMissingRevisions(record, users));
                var revision = record.Revision ?? PodRevision.Any;
                users.RemoveAll(p => PodRevision.Of(p, record.Image) != revision);
                var user = users.Find(p => PodIdentity.Of(p) == record.Pod)
                    ?? users.Find(p => p.Status?.Phase == PodPhase.Running);
                if (user is not null)
                {
                    Add(record with { Pod = PodIdentity.Of(user), Revision = revision, Renewed = now });
                    needed.Add(_records[key]);
                }
                else if (record.IsExpired(now))
                {
                    files.Delete(Path.Combine(Folder, key));
                    _records.Remove(key);
                }
            }
        }

        return needed;
    }

    // A running pod can get another owner, and earlier versions kept one record for all pods of a service account.
    private List<ImageRecord> AddMissingRevisions(ImageRecord record, List<Pod> users)
    {
        var missing = users
            .Where(pod => PodIdentity.Of(pod) == record.Pod || (record.Revision is null && WasCovered(pod)))
            .Select(pod =>
                record with
                {
                    Pod = PodIdentity.Of(pod),
                    Revision = PodRevision.Of(pod, record.Image),
                    Renewed = time.GetUtcNow(),
                }
            )
            .Where(derived => !_records.ContainsKey(derived.Key))
            .DistinctBy(derived => derived.Key)
            .ToList();
        missing.ForEach(Add);
        return missing;

        bool WasCovered(Pod pod) =>
            pod.Status?.Phase == PodPhase.Running && PodIdentity.Of(pod).Created <= record.Renewed;
    }

    private void Add(ImageRecord record)
    {
        lock (_lock)
        {
            var isCurrent =
                _records.TryGetValue(record.Key, out var old)
                && old == (record with { Renewed = old.Renewed })
                && (record.Renewed - old.Renewed).Duration() < ImageRecord.RenewalPeriod;
            if (!isCurrent)
            {
                _records[record.Key] = record;
                files.TrySave(Path.Combine(Folder, record.Key), record.ToJson());
                Changed.Call();
            }
        }
    }
}
