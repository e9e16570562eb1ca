namespace Trireme.Cluster.Snapshots;

/// <summary>What proves to an S3-compatible service who asks.</summary>
/// <param name="KeyId">Name of the key.</param>
/// <param name="Secret">The key.</param>
/// <param name="Token">Of a session; null for a key that lasts.</param>
internal sealed record S3Credentials(string KeyId, string Secret, string? Token)
{
    private const string IdVariable = "AWS_ACCESS_KEY_ID";
    private const string SecretVariable = "AWS_SECRET_ACCESS_KEY";
    private const string TokenVariable = "AWS_SESSION_TOKEN";

    /// <summary>Those in the environment as lines for <see cref="Read"/>; null if there are none.</summary>
    public static string? FromEnvironment() =>
        Environment.GetEnvironmentVariable(IdVariable) is { Length: > 0 }
            ? string.Concat(
                new[] { IdVariable, SecretVariable, TokenVariable }.Select(name =>
                    $"{name}={Environment.GetEnvironmentVariable(name)}\n"
                )
            )
            : null;

    /// <summary>Reads them from the environment, or from the same <c>NAME=VALUE</c> lines in a file.</summary>
    /// <param name="file">May be missing.</param>
    /// <param name="given">Such lines, which replace both.</param>
    /// <exception cref="SnapshotException">There are none.</exception>
    public static S3Credentials Read(string file, string? given = null)
    {
        var lines = (given ?? (File.Exists(file) ? File.ReadAllText(file) : ""))
            .Split(['\n', '\r'])
            .Select(l => l.Split('=', 2, StringSplitOptions.TrimEntries))
            .Where(l => l.Length == 2)
            .ToLookup(l => l[0], l => l[1], StringComparer.Ordinal);
        string? Find(string name) =>
            given is null && Environment.GetEnvironmentVariable(name) is { Length: > 0 } value
                ? value
                : lines[name].FirstOrDefault();
        return Find(IdVariable) is { } id && Find(SecretVariable) is { } secret
            ? new S3Credentials(id, secret, Find(TokenVariable))
            : throw new SnapshotException(
                $"No S3 credentials found: add {IdVariable}=… and {SecretVariable}=… to {file} "
                    + "on every server, or set these environment variables"
            );
    }
}
