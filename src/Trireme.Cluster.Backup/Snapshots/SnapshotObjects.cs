using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Trash;
using Trireme.Cluster.Pki;
using Trireme.Storage;
using Trireme.Storage.Encryption;
using Trireme.Storage.Etcd.Snapshots;
using Trireme.Storage.InMemory;

namespace Trireme.Cluster.Snapshots;

/// <summary>Reads API objects from a snapshot, and decrypts them with the snapshot's own keys.</summary>
public static class SnapshotObjects
{
    private const string Root = "/registry/";

    /// <summary>The objects of one namespace, or else the claims of all, and the objects that have no namespace.</summary>
    /// <exception cref="SnapshotException">One of them cannot be decrypted.</exception>
    public static async Task<List<(ResourceInfo Resource, ApiDocument Document)>> ReadAsync(
        OpenedSnapshot snapshot,
        string? space,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        var copy = new InMemoryStore(time);
        foreach (var (key, value) in StoreContents.ReadValues(snapshot.Database, IsNeeded))
        {
            await copy.CommitAsync(new([], [Operation.Put(key, value)]), cancellationToken);
        }

        var options = new EncryptionOptions
        {
            Roots = new EncryptionKeyFile(Extract(snapshot, $"pki/{PkiDirectory.EncryptionKey}")),
            ConfigurationFile = Extract(snapshot, "encryption.yaml"),
            ServesApi = false,
        };
        await using var store = EncryptingStore.Open(copy, options, time);
        var objects = new List<(ResourceInfo, ApiDocument)>();
        foreach (var entry in (await store.ListAsync(new(Root), cancellationToken)).Entries)
        {
            if (entry.Unreadable is { } reason)
            {
                throw new SnapshotException($"{entry.Key} cannot be read from the snapshot: {reason}");
            }

            // Allocations and other records of the API server are no objects.
            if (ObjectScanner.GetString(entry.Value.Span, "kind") is not null)
            {
                var document = ApiDocument.Parse(entry.Value.Span);
                var plural = StoreContents.PlaceOf(entry.Key).Resource.Split('.')[0];
                objects.Add((TrashEntry.ResourceOf(document, plural), document));
            }
        }

        return objects;

        bool IsNeeded(string key) =>
            key == KeyRing.Key
            || (
                StoreContents.PlaceOf(key) is { Resource: not (StoreContents.Internal or "events") } place
                && (
                    place.Namespace is null
                    || place.Namespace == space
                    || (space is null && place.Resource == "persistentvolumeclaims")
                )
            );
    }

    private static string Extract(OpenedSnapshot snapshot, string file)
    {
        var path = snapshot.Work[Path.GetFileName(file)];
        if (snapshot.Manifest.Files.TryGetValue(file, out var content))
        {
            PrivateFile.Write(path, content);
        }

        return path;
    }
}
