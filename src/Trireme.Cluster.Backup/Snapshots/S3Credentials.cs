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

    /// <summary>Reads them from the environment, or from the same <c>NAME=VALUE</c> lines in a file.</summary>
    /// <exception cref="SnapshotException">There are none.</exception>
    public static S3Credentials Read(string file)
    {
        var lines = File.Exists(file)
            ? File.ReadLines(file)
                .Select(l => l.Split('=', 2, StringSplitOptions.TrimEntries))
                .Where(l => l.Length == 2)
                .ToLookup(l => l[0], l => l[1], StringComparer.Ordinal)
            : Enumerable.Empty<string>().ToLookup(l => l);
        string? Find(string name) =>
            Environment.GetEnvironmentVariable(name) is { Length: > 0 } given ? given : lines[name].FirstOrDefault();
        return Find(IdVariable) is { } id && Find(SecretVariable) is { } secret
            ? new S3Credentials(id, secret, Find(TokenVariable))
            : throw new SnapshotException(
                $"No S3 credentials found: add {IdVariable}=… and {SecretVariable}=… to {file} "
                    + "on every server, or set these environment variables"
            );
    }
}
