using Trireme.Kubelet.Disk;
using Trireme.Kubelet.Os;
using Trireme.Kubelet.Volumes.Local;

namespace Trireme.Kubelet.Volumes;

/// <summary>The directories of the volumes that lie on this node's disk.</summary>
/// <param name="parent">Holds them all; only root gets in, as their own modes keep nobody out.</param>
/// <param name="budget">Shares their disk.</param>
internal sealed class LocalVolumeDirectories(string parent, DiskBudget budget)
{
    public VolumeQuotas? Quotas { get; init; }

    public string PathOf(string volume) => Path.Combine(parent, volume);

    /// <inheritdoc cref="DiskBudget.SpareBytes"/>
    public long SpareBytes(DiskUse use) => budget.SpareBytes(use, EnsureParent());

    /// <inheritdoc cref="DiskBudget.NegligibleBytes"/>
    public long NegligibleBytes() => budget.NegligibleBytes(EnsureParent());

    /// <summary>What a use could take. If that is less than the size, the size does not fit.</summary>
    public async Task<long> ConfirmRoomAsync(DiskUse use, long bytes, CancellationToken cancellationToken) =>
        Math.Max(0, await budget.ConfirmRoomAsync(use, EnsureParent(), bytes, cancellationToken));

    public Task<bool> CanKeepTrashAsync(bool isRecent, CancellationToken cancellationToken) => budget.CanKeepTrashAsync(EnsureParent(), isRecent, cancellationToken);

    /// <summary>Frees space as <see cref="DiskBudget.MakeRoomAsync"/> does, and returns what the use may take now.</summary>
    public Task<long> MakeRoomAsync(DiskUse use, long bytes, CancellationToken cancellationToken) =>
        budget.MakeRoomAsync(use, EnsureParent(), bytes, cancellationToken);

    /// <summary>Makes the directory of a volume, or finds it as an earlier try left it.</summary>
    public string Create(string volume)
    {
        EnsureParent();
        var path = PathOf(volume);
        Directory.CreateDirectory(path);
        File.SetUnixFileMode(path, (UnixFileMode)0x1FF); // 0777: containers run as any user. The process's umask does not count.
        return path;
    }

    /// <summary>Removes what pods have put into a volume, and the directory; false when something had to stay.</summary>
    /// <exception cref="IOException">The directory cannot be read.</exception>
    public bool TryRemove(string volume)
    {
        Quotas?.Forget(PathOf(volume));
        return Removal.TryRemove(PathOf(volume));
    }

    private string EnsureParent()
    {
        const UnixFileMode mode = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
        Directory.CreateDirectory(parent, mode);
        File.SetUnixFileMode(parent, mode);
        return parent;
    }
}
