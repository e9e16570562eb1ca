using System.Security.Cryptography;
using System.Text;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Cri.V1;

namespace Trireme.Kubelet.Images;

/// <summary>What a pull secret says of a registry.</summary>
/// <param name="Secret">Which secret it is: namespace, name and uid.</param>
/// <param name="Auth">User and password.</param>
internal readonly record struct PullCredential(string Secret, AuthConfig Auth)
{
    /// <summary>Whether it names a service account instead, whose logins come from credential providers.</summary>
    public bool IsAccount { get; init; }
}

/// <summary>
/// Remembers with whose credentials images were pulled, so that a private image that is on the machine already is no gift to other tenants (KEP-2535).
/// Images without a record were put on the machine by its owner, or pulled by anybody without credentials: all pods may use them.
/// </summary>
/// <param name="records">On the disk: they last as long as the images.</param>
/// <param name="secrets">In memory: the key without which hashes of credentials tell nothing.</param>
internal sealed class PulledImages(CheckpointStore records, CheckpointStore secrets)
{
    private const string Folder = "images";
    private const string KeyFile = "image-credentials.key";
    private const string Everybody = "*";

    // Guards the records, each of which is read, added to and written.
    private readonly Lock _lock = new();
    private readonly Dictionary<string, HashSet<string>> _known = new(StringComparer.Ordinal);
    private byte[]? _key;

    /// <summary>Whether a pod may use an image that is here without asking its registry.</summary>
    /// <param name="imageId">The image at the runtime.</param>
    /// <param name="reference">As what the pod wants it.</param>
    /// <param name="credentials">Those of the pod; asked for only when they matter.</param>
    public async Task<bool> MayUseAsync(string imageId, ImageReference reference, Func<Task<IReadOnlyList<PullCredential>>> credentials)
    {
        HashSet<string> users;
        lock (_lock)
        {
            if (UsersLocked(imageId) is not { } known)
            {
                return !IsPulling(reference);
            }

            users = [.. known];
        }

        return users.Contains(Entry(reference, Everybody))
            || (await credentials()).SelectMany(NamesOf).Any(name => users.Contains(Entry(reference, name)));
    }

    /// <summary>Notes that a private image is about to come: should this process die before it knows more, the image is not taken for anybody's.</summary>
    /// <returns>To be given to <see cref="End"/>.</returns>
    public string Begin(ImageReference reference)
    {
        var note = Path.Combine(PullingOf(reference), Guid.NewGuid().ToString("N"));
        records.TrySave(note, []);
        return note;
    }

    /// <summary>The image is recorded, or the runtime says that it did not come.</summary>
    public void End(string note) => records.Delete(note);

    /// <summary>Remembers who may use an image from now on.</summary>
    /// <param name="imageId">The image at the runtime.</param>
    /// <param name="reference">As what it was pulled.</param>
    /// <param name="credential">With what; null for nothing.</param>
    public void Add(string imageId, ImageReference reference, PullCredential? credential)
    {
        lock (_lock)
        {
            var users = UsersLocked(imageId);
            if (users is null && credential is null && !IsPulling(reference))
            {
                return;
            }

            _known[imageId] = users ??= new HashSet<string>(StringComparer.Ordinal);
            var names = credential is { } c ? NamesOf(c) : [Everybody];
            var before = users.Count;
            users.UnionWith(names.Select(n => Entry(reference, n)));
            if (users.Count > before)
            {
                records.TrySave(RecordOf(imageId), Encoding.UTF8.GetBytes(string.Join('\n', users)));
            }
        }
    }

    /// <summary>Marks an image as private before it arrives from another node, so that it never looks preloaded.</summary>
    /// <exception cref="IOException">The record cannot be written.</exception>
    public void Restrict(string imageId)
    {
        lock (_lock)
        {
            if (UsersLocked(imageId) is null)
            {
                records.Save(RecordOf(imageId), []);
            }
        }
    }

    private static string Entry(ImageReference reference, string user) => $"{reference.Registry}/{reference.Repository} {user}";

    private static string RecordOf(string imageId) => Path.Combine(Folder, "pulled", FileName(imageId));

    private static string PullingOf(ImageReference reference) => Path.Combine(Folder, "pulling", FileName($"{reference.Registry}/{reference.Repository}"));

    private static string FileName(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)));

    private string[] NamesOf(PullCredential credential) =>
        credential.IsAccount ? [credential.Secret] : [credential.Secret, HashOf(credential.Auth)];

    private bool IsPulling(ImageReference reference) => records.List(PullingOf(reference)).Count > 0;

    private HashSet<string>? UsersLocked(string imageId)
    {
        if (!_known.TryGetValue(imageId, out var users) && records.Load(RecordOf(imageId)) is { } record)
        {
            _known[imageId] = users = new HashSet<string>(Encoding.UTF8.GetString(record).Split('\n'), StringComparer.Ordinal);
        }

        return users;
    }

    /// <summary>The same credentials may be in secrets of many namespaces.</summary>
    private string HashOf(AuthConfig auth)
    {
        lock (_lock)
        {
            if (_key is null && (_key = secrets.Load(KeyFile)) is null)
            {
                _key = RandomNumberGenerator.GetBytes(32);
                secrets.TrySave(KeyFile, _key);
            }

            return Convert.ToHexStringLower(HMACSHA256.HashData(_key, Encoding.UTF8.GetBytes($"{auth.Username}\0{auth.Password}\0{auth.IdentityToken}")));
        }
    }
}
