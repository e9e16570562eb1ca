namespace Trireme.Cluster.Preflight;

/// <summary>Something on a host that would stop setup or break the cluster.</summary>
/// <param name="Check">A stable name for scripts.</param>
/// <param name="IsError">Whether it stops init and join; otherwise it is a warning.</param>
/// <param name="Message">What is wrong.</param>
/// <param name="Fix">Shell commands for root, in order; empty if the message says what to do.</param>
public sealed record PreflightFinding(string Check, bool IsError, string Message, IReadOnlyList<string> Fix)
{
    public const string Packages = "packages";
    public const string Engines = "engines";
    public const string Host = "host";

    public string Severity => IsError ? "error" : "warning";

    public override string ToString() =>
        Fix.All(command => Message.Contains(command, StringComparison.Ordinal))
            ? Message
            : string.Join("\n    ", Fix.Prepend($"{Message}. Run as root:"));
}
