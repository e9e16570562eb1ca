namespace Trireme.Ingress.Acme;

internal enum LegoVersion
{
    Four,
    Five,
}

internal enum Challenge
{
    Http,
    Dns,
}

/// <summary>The command lines of both versions of lego. Pure.</summary>
internal sealed class LegoArguments(AcmeOptions options, string folder)
{
    private const int MaxCommonName = 64;

    // So that one value of acmeArgs suits all servers while lego is upgraded on them.
    private static readonly Dictionary<string, string> s_renamedInFive = new()
    {
        ["--kid"] = "--eab.kid",
        ["--hmac"] = "--eab.hmac",
        ["--dns-timeout"] = "--dns.timeout",
        ["--dns.disable-cp"] = "--dns.propagation.disable-ans",
        ["--dns.propagation-disable-ans"] = "--dns.propagation.disable-ans",
        ["--dns.propagation-wait"] = "--dns.propagation.wait",
    };

    // The registration refuses the flags of challenges and certificates.
    private static readonly HashSet<string> s_registrationFlags =
    [
        "--eab",
        "--eab.kid",
        "--eab.hmac",
        "--http-timeout",
        "--tls-skip-verify",
        "--user-agent",
    ];

    /// <summary>Where the caller puts a signing request if <see cref="NeedsRequest"/> says so.</summary>
    public string RequestFile => Path.Combine(folder, "request.pem");

    private string[] Account =>
        ["--accept-tos", $"--path={folder}", $"--email={options.Email}", $"--server={options.Server}"];

    private IEnumerable<string> ExtraInFive =>
        options.Arguments.Select(flag =>
            s_renamedInFive.TryGetValue(NameOf(flag), out var name) ? name + flag[NameOf(flag).Length..] : flag
        );

    public static string NameOf(string flag) => flag.Split('=')[0];

    /// <summary>Version 4 makes the first name the common name, and CAs refuse one that is too long.</summary>
    public static bool NeedsRequest(LegoVersion version, IReadOnlyList<string> hosts) =>
        version == LegoVersion.Four && hosts.All(host => host.Length > MaxCommonName);

    public string[] Order(LegoVersion version, IReadOnlyList<string> hosts, Challenge challenge)
    {
        // Nothing reads the webroot: see AcmeChallenges.
        string[] solver =
            challenge == Challenge.Dns ? [$"--dns={options.DnsProvider}"] : ["--http", $"--http.webroot={folder}"];

        var domains = NeedsRequest(version, hosts)
            ? [$"--csr={RequestFile}"]
            : hosts.OrderBy(host => host.Length).Select(host => $"--domains={host}");
        string[] flags = [.. Account, .. domains, .. solver];
        return version == LegoVersion.Four
            ? [.. flags, .. options.Arguments, "run"]
            : ["run", .. flags, .. ExtraInFive];
    }

    /// <summary>Only version 5 has this command.</summary>
    public string[] Register() =>
        [
            "accounts",
            "register",
            .. Account,
            "--key-type=EC256",
            .. ExtraInFive.Where(flag => s_registrationFlags.Contains(NameOf(flag))),
        ];
}
