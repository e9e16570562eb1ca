using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Trireme.Primitives;

namespace Trireme.Ingress.Access;

/// <summary>Verifies passwords against the hashes in htpasswd files.</summary>
internal static partial class PasswordHash
{
    public const string Formats = "bcrypt up to cost 14, apr1, MD5-crypt, SHA-crypt, {SHA}, {SSHA} or {PLAIN}";

    private const string Alphabet = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

    /// <summary>Returns a test for passwords, or null if the format is unknown or too costly to verify.</summary>
    public static Func<byte[], bool>? Parse(string hash)
    {
        if (Bcrypt().IsMatch(hash))
        {
            return password => BCrypt.Net.BCrypt.Verify(Encoding.UTF8.GetString(password), hash);
        }

        if (Crypt().Match(hash) is { Success: true, Groups: var parts })
        {
            var (id, salt) = (parts["id"].Value, Encoding.Latin1.GetBytes(parts["salt"].Value));
            var rounds = parts["rounds"].Success
                ? int.Parse(parts["rounds"].Value, CultureInfo.InvariantCulture)
                : 5000;
            var expected = Encoding.Latin1.GetBytes(parts["digest"].Value);
            return password =>
                CryptographicOperations.FixedTimeEquals(
                    expected,
                    id is "5" or "6" ? ShaCrypt(id, password, salt, rounds) : Md5Crypt(id, password, salt)
                );
        }

        var bytes = new byte[hash.Length];
        return hash.Split('}', 2) switch
        {
            ["{PLAIN", var plain] => password =>
                CryptographicOperations.FixedTimeEquals(password, Encoding.Latin1.GetBytes(plain)),
            ["{SHA" or "{SSHA", var text] when Base64Text.TryDecode(text, bytes, out var length) && length >= 20 =>
                password =>
                    CryptographicOperations.FixedTimeEquals(
                        bytes.AsSpan(0, 20),
                        Hash(HashAlgorithmName.SHA1, [.. password, .. bytes[20..length]])
                    ),
            _ => null,
        };
    }

    private static byte[] Md5Crypt(string id, byte[] password, byte[] salt)
    {
        var md5 = HashAlgorithmName.MD5;
        var alternate = Hash(md5, [.. password, .. salt, .. password]);
        List<byte> start =
        [
            .. password,
            .. Encoding.ASCII.GetBytes($"${id}$"),
            .. salt,
            .. Repeat(alternate, password.Length),
        ];
        for (var bits = password.Length; bits > 0; bits >>= 1)
        {
            start.Add(bits % 2 == 1 ? (byte)0 : password[0]);
        }

        var digest = Stretch(md5, Hash(md5, [.. start]), password, salt, 1000);
        return Encode(digest, [0, 6, 12, 1, 7, 13, 2, 8, 14, 3, 9, 15, 4, 10, 5, 11]);
    }

    private static byte[] ShaCrypt(string id, byte[] password, byte[] salt, int rounds)
    {
        var sha = id == "5" ? HashAlgorithmName.SHA256 : HashAlgorithmName.SHA512;
        var alternate = Hash(sha, [.. password, .. salt, .. password]);
        List<byte> start = [.. password, .. salt, .. Repeat(alternate, password.Length)];
        for (var bits = password.Length; bits > 0; bits >>= 1)
        {
            start.AddRange(bits % 2 == 1 ? alternate : password);
        }

        var first = Hash(sha, [.. start]);
        var mixedPassword = Repeat(Hash(sha, Repeat(password, password.Length * password.Length)), password.Length);
        var mixedSalt = Repeat(Hash(sha, Repeat(salt, salt.Length * (16 + first[0]))), salt.Length);
        var digest = Stretch(sha, first, mixedPassword, mixedSalt, rounds);

        // Each group takes a byte from every third of the digest. The two variants rotate in opposite directions.
        var (third, rotation) = (digest.Length / 3, id == "5" ? 2 : 1);
        var groups = Enumerable.Range(0, third * 3).Select(i => (i / 3) + (third * (((i / 3 * rotation) + i) % 3)));
        return Encode(digest, groups.Concat(Enumerable.Range(third * 3, digest.Length % 3).Reverse()));
    }

    private static byte[] Stretch(HashAlgorithmName algorithm, byte[] digest, byte[] password, byte[] salt, int rounds)
    {
        using var hash = IncrementalHash.CreateHash(algorithm);
        for (var round = 0; round < rounds; round++)
        {
            hash.AppendData(round % 2 == 1 ? password : digest);
            hash.AppendData(round % 3 == 0 ? [] : salt);
            hash.AppendData(round % 7 == 0 ? [] : password);
            hash.AppendData(round % 2 == 1 ? digest : password);
            hash.GetHashAndReset(digest);
        }

        return digest;
    }

    private static byte[] Encode(byte[] digest, IEnumerable<int> order) =>
        [
            .. from indexes in order.Chunk(3)
            let bits = indexes.Aggregate(0, (sum, index) => (sum << 8) | digest[index])
            from place in Enumerable.Range(0, indexes.Length + 1)
            select (byte)Alphabet[(bits >> (6 * place)) & 63],
        ];

    private static byte[] Hash(HashAlgorithmName algorithm, byte[] data) =>
        CryptographicOperations.HashData(algorithm, data);

    private static byte[] Repeat(byte[] bytes, int length) =>
        [.. Enumerable.Range(0, length).Select(i => bytes[i % bytes.Length])];

    [GeneratedRegex(@"^\$2[aby]\$(0[4-9]|1[0-4])\$[./A-Za-z0-9]{53}\z")]
    private static partial Regex Bcrypt();

    [GeneratedRegex(
        @"^\$(?<id>apr1|1|5|6)\$(rounds=(?<rounds>[0-9]{4,6})\$)?(?<salt>[^$]{0,16})\$(?<digest>[./\w]+)\z"
    )]
    private static partial Regex Crypt();
}
