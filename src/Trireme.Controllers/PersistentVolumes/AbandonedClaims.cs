using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;

namespace Trireme.Controllers.PersistentVolumes;

/// <summary>Remembers claims that were deleted before they were bound. Their volumes may still appear.</summary>
/// <remarks>
/// Such a volume looks exactly like a restored one, and any mark on it would be saved with its manifest. Standby
/// controllers remember too. If all have forgotten a claim, its unused volume is kept and reported.
/// </remarks>
internal sealed class AbandonedClaims
{
    private const int Capacity = 10_000;

    private readonly Lock _lock = new();
    private readonly HashSet<string> _uids = new(StringComparer.Ordinal);
    private readonly Queue<string> _oldestFirst = new();

    public void OnDeleted(PersistentVolumeClaim claim)
    {
        lock (_lock)
        {
            if (!VolumeClaims.IsBound(claim) && claim.Metadata.Uid is { } uid && _uids.Add(uid))
            {
                _oldestFirst.Enqueue(uid);
            }

            if (_oldestFirst.Count > Capacity)
            {
                _uids.Remove(_oldestFirst.Dequeue());
            }
        }
    }

    public bool Contains(string uid)
    {
        lock (_lock)
        {
            return _uids.Contains(uid);
        }
    }
}
