using System.Security.Cryptography;
using Trireme.Primitives;

namespace Trireme.Storage.Encryption;

/// <summary>A rotation cannot begin; the message is for the administrator.</summary>
public sealed class KeyRotationException(string message) : ExpectedException(message);

/// <summary>
/// Replaces the keys of a store in use: the one that encrypts values and the root key above it. Also gives keys to a store that has none.
/// </summary>
/// <remarks>
/// <code>
///   new keys in the ring ─► every value written again ─► old keys retired ─► dropped when the history that needs them is compacted
/// </code>
/// Each arrow is one transaction on the ring, so it may be killed at any point and run again: it goes on where it was. The first makes the new keys readable for all
/// servers and the only ones that can be written with (see <see cref="KeyRing"/>); no server has to be there. The new root key is sealed for each server's own key
/// pair: who has stolen a disk has the old root key and reads nothing that is written from then on, provided that its server is no member of the store any more.
/// </remarks>
/// <param name="inner">The store, not the encrypting one.</param>
/// <param name="store">The encrypting one over it.</param>
/// <param name="ring">Its keys.</param>
/// <param name="time">Clock of repetitions.</param>
/// <param name="say">Told how far it is.</param>
public sealed class KeyRotation(IRevisionedStore inner, EncryptingStore store, KeyRing ring, TimeProvider time, Action<string> say)
{
    private const int PageSize = 200;
    private static readonly TimeSpan s_retry = TimeSpan.FromSeconds(1);

    private string? _waitingFor;

    /// <summary>Makes new keys, unless a rotation is under way, and brings it to its end.</summary>
    /// <param name="machines">The servers that shall have the new root key, by the addresses of their store members.</param>
    /// <param name="cancellationToken">Ends it; it can be resumed.</param>
    /// <exception cref="KeyRotationException">A server could not read the new keys.</exception>
    /// <exception cref="StoreUnavailableException">The store did not answer at the start; later it is waited for.</exception>
    public async Task RunAsync(IReadOnlyCollection<string> machines, CancellationToken cancellationToken)
    {
        await ring.ReadAsync(Revision.None, cancellationToken);
        while (!await PatientlyAsync(() => TryBeginAsync(machines, cancellationToken), cancellationToken))
        {
            // Somebody else changed the ring.
        }

        await FinishAsync(cancellationToken);
    }

    /// <summary>Brings a rotation that was interrupted to its end; does nothing when there is none.</summary>
    /// <exception cref="StoreUnavailableException">The store did not answer at the start; later it is waited for.</exception>
    public async Task FinishAsync(CancellationToken cancellationToken)
    {
        await ring.ReadAsync(Revision.None, cancellationToken);
        var (record, revision) = await PatientlyAsync(() => ring.ReadRecordAsync(cancellationToken), cancellationToken);
        if (record is not { IsRewriting: true })
        {
            return;
        }

        await PatientlyAsync(() => ring.ReadAsync(revision, cancellationToken), cancellationToken);
        var written = await RewriteAsync("/", cancellationToken) + await RewriteAsync(TrashKeys.Prefix, cancellationToken);
        say($"{written} objects were rewritten");
        while (!await PatientlyAsync(() => TryRetireAsync(record.Keys[0].Id, cancellationToken), cancellationToken))
        {
            // Somebody else changed the ring.
        }
    }

    private async Task<bool> TryBeginAsync(IReadOnlyCollection<string> machines, CancellationToken cancellationToken)
    {
        var (record, revision) = await ring.ReadRecordAsync(cancellationToken);
        if (record is { IsRewriting: true } && !machines.Except(record.Roots.Select(r => r.Machine)).Any())
        {
            say("Resuming an interrupted key rotation");
            return true;
        }

        var known = (await inner.ListAsync(new ListRequest(KeyRing.Machines), cancellationToken)).Entries
            .ToDictionary(e => e.Key[KeyRing.Machines.Length..], StringComparer.Ordinal);
        if (machines.Where(m => !known.ContainsKey(m)).ToList() is { Count: > 0 } unknown)
        {
            throw new KeyRotationException(
                $"Server {string.Join(", ", unknown)} has not reported support for encryption: start its API server with this version, or remove its etcd member first");
        }

        var root = RandomNumberGenerator.GetBytes(ExtendedAesGcm.KeyLength);
        var next = new KeyRingRecord
        {
            Keys = ring.Renew(record, root),
            Roots = [.. machines.Select(m => new SealedRoot(m, SealedKey.Seal(root, known[m].Value.Span)))],
            IsRewriting = true,
        };

        // A server that gets another key pair just now must not be left with a root key that is sealed for the old one.
        var result = await inner.CommitAsync(
            new Transaction(
                [new Condition(KeyRing.Key, revision), .. machines.Select(m => new Condition(KeyRing.Machines + m, known[m].ModRevision))],
                [Operation.Put(KeyRing.Key, KeyRing.Format(next)), .. known.Values.Where(e => !machines.Contains(e.Key[KeyRing.Machines.Length..])).Select(e => Operation.Delete(e.Key))]),
            cancellationToken);
        if (result.Succeeded)
        {
            say($"New keys are in use; {string.Join(", ", machines)} can read them");
            await ring.ReadAsync(result.Revision, cancellationToken);
        }

        return result.Succeeded;
    }

    /// <summary>Writes again what is not stored as it would be now. Whatever others write meanwhile is written so already.</summary>
    private async Task<int> RewriteAsync(string prefix, CancellationToken cancellationToken)
    {
        var (written, lost) = (0, new List<string>());
        string? after = null;
        while (true)
        {
            var page = await PatientlyAsync(
                () => store.ListAsync(new ListRequest(prefix, Limit: PageSize, After: after), cancellationToken).AsTask(), cancellationToken);
            foreach (var entry in page.Entries)
            {
                if (entry.IsOutdated)
                {
                    var update = Transaction.Update(entry.Key, entry.Value, entry.ModRevision);
                    written += await PatientlyAsync(() => store.CommitAsync(update, cancellationToken).AsTask(), cancellationToken) is { Succeeded: true } ? 1 : 0;
                }
                else if (entry.Unreadable is not null)
                {
                    lost.Add(entry.Key);
                }
            }

            if (!page.HasMore || page.Entries.Count == 0)
            {
                break;
            }

            after = page.Entries[^1].Key;
        }

        if (lost.Count > 0)
        {
            say($"{lost.Count} objects cannot be read and were skipped, the first is {lost[0]}");
        }

        return written;
    }

    private async Task<bool> TryRetireAsync(string primary, CancellationToken cancellationToken)
    {
        var (record, revision) = await ring.ReadRecordAsync(cancellationToken);
        if (record is not { IsRewriting: true } || record.Keys[0].Id != primary)
        {
            return true; // by another who did the same
        }

        // History up to now may need the old keys; who compacts it drops them.
        var now = await inner.CurrentRevisionAsync(cancellationToken);
        var next = record with
        {
            Keys = [record.Keys[0], .. record.Keys.Skip(1).Select(k => k.RetiredAt > 0 ? k : k with { RetiredAt = now.Value })],
            IsRewriting = false,
        };
        return (await inner.CommitAsync(Transaction.Update(KeyRing.Key, KeyRing.Format(next), revision), cancellationToken)).Succeeded;
    }

    /// <summary>Waits for a store that does not answer: a member may be killed in the middle.</summary>
    private async Task<T> PatientlyAsync<T>(Func<Task<T>> step, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                return await step();
            }
            catch (StoreUnavailableException e)
            {
                if (_waitingFor != e.Message)
                {
                    _waitingFor = e.Message;
                    say($"Waiting: {e.Message}");
                }

                await Task.Delay(s_retry, time, cancellationToken);
            }
        }
    }
}
