namespace Trireme.Ingress;

/// <summary>The ACME account of automatic HTTPS.</summary>
/// <param name="Email">Its contact address.</param>
/// <param name="Server">The CA's directory URL.</param>
public sealed record AcmeOptions(string Email, Uri Server)
{
    /// <summary>lego's code of a DNS provider; null for HTTP-01 only.</summary>
    public string? DnsProvider { get; init; }

    /// <summary>Further flags of lego.</summary>
    public IReadOnlyList<string> Arguments { get; init; } = [];

    /// <summary>A file of <c>NAME=VALUE</c> lines with lego's environment. It is read for each order, if it exists.</summary>
    public string? EnvironmentFile { get; init; }

    /// <summary>lego's name in PATH, or its path.</summary>
    internal string Program { get; init; } = "lego";
}
