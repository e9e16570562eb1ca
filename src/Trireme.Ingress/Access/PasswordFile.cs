using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using Trireme.Ingress.Scheduling;
using Trireme.Primitives;

namespace Trireme.Ingress.Access;

/// <summary>The users in one version of a Secret. Thread-safe.</summary>
internal sealed class PasswordFile
{
    private const string Scheme = "Basic ";
    private const int MaxCredentialBytes = 512;
    private const int MaxWaiting = 64;

    // Hashes are slow by design, so wrong guesses must not get every core.
    private static readonly SemaphoreSlim s_hashing = NewTurns();

    private readonly Dictionary<string, Func<byte[], bool>?> _users = [];
    private readonly ConcurrentDictionary<string, byte[]> _verified = new();
    private readonly SemaphoreSlim _turns;
    private int _waiting;

    /// <param name="data">The Secret's data.</param>
    /// <param name="isMap">Whether each key is a user. Otherwise the key <c>auth</c> is an htpasswd file.</param>
    /// <param name="turns">From <see cref="NewTurns"/>, and the same for all files of a namespace.</param>
    public PasswordFile(IReadOnlyDictionary<string, byte[]> data, bool isMap, SemaphoreSlim? turns = null)
    {
        _turns = turns ?? NewTurns();
        var lines = isMap
            ? data.Select(user => $"{user.Key}:{Text(user.Value)}")
            : Text(data.GetValueOrDefault("auth")).Split('\r', '\n');
        foreach (
            var line in lines.Select(line => line.Trim(' ', '\t', '\r', '\n')).Where(line => !line.StartsWith('#'))
        )
        {
            if (line.Split(':') is [var user, var hash, ..])
            {
                _users.TryAdd(user, PasswordHash.Parse(hash));
            }
        }

        Unusable = _users.Values.Count(test => test is null);
    }

    public bool IsEmpty => _users.Count == 0;

    /// <summary>The number of users whose hash is not supported.</summary>
    public int Unusable { get; }

    /// <summary>Lets a namespace use all cores that hash, but queue no more ahead of another namespace.</summary>
    public static SemaphoreSlim NewTurns() => new(Math.Max(1, Environment.ProcessorCount / 2));

    /// <summary>Checks an Authorization header. Returns null if too many checks are waiting.</summary>
    public async ValueTask<bool?> AcceptsAsync(string header, CancellationToken cancellationToken)
    {
        var bytes = new byte[MaxCredentialBytes];
        if (
            !header.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase)
            || !Base64Text.TryDecode(header[Scheme.Length..], bytes, out var length)
            || Encoding.Latin1.GetString(bytes, 0, length).Split(':', 2) is not [var user, _]
            || _users.GetValueOrDefault(user) is not { } test
        )
        {
            return false;
        }

        var password = bytes[(user.Length + 1)..length];
        var digest = SHA256.HashData(password);
        if (WasVerified())
        {
            return true;
        }

        try
        {
            if (Interlocked.Increment(ref _waiting) > MaxWaiting)
            {
                return null;
            }

            return await HashInTurnAsync(Verify, cancellationToken);
        }
        finally
        {
            Interlocked.Decrement(ref _waiting);
        }

        bool Verify()
        {
            if (!WasVerified() && !test(password))
            {
                return false;
            }

            _verified[user] = digest;
            return true;
        }

        bool WasVerified() =>
            _verified.TryGetValue(user, out var known) && CryptographicOperations.FixedTimeEquals(known, digest);
    }

    private async Task<bool> HashInTurnAsync(Func<bool> verify, CancellationToken cancellationToken)
    {
        await _turns.WaitAsync(cancellationToken);
        try
        {
            await s_hashing.WaitAsync(cancellationToken);
            try
            {
                await PollingThreads.LeaveAsync();
                return verify();
            }
            finally
            {
                s_hashing.Release();
            }
        }
        finally
        {
            _turns.Release();
        }
    }

    // Latin-1 keeps the bytes of names in any encoding.
    private static string Text(ReadOnlySpan<byte> bytes) =>
        Encoding.Latin1.GetString(bytes.StartsWith(Encoding.UTF8.Preamble) ? bytes[3..] : bytes);
}
