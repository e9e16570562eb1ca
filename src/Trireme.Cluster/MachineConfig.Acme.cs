using System.Text.RegularExpressions;

namespace Trireme.Cluster;

/// <content>The ACME account of automatic HTTPS.</content>
public sealed partial record MachineConfig
{
    /// <summary>In the data directory.</summary>
    public const string AcmeEnvironmentFile = "acme-environment";

    public const string LetsEncrypt = "https://acme-v02.api.letsencrypt.org/directory";

    private const string EmailPattern =
        @"[A-Za-z0-9_][-+.A-Za-z0-9_]{0,63}@[A-Za-z0-9][-.A-Za-z0-9]{0,150}\.[-A-Za-z0-9]{2,24}";

    /// <summary>Null turns automatic HTTPS off.</summary>
    public string? AcmeEmail { get; init; }

    /// <summary>Null for <see cref="LetsEncrypt"/>.</summary>
    public string? AcmeServer { get; init; }

    public string? AcmeDns { get; init; }

    public string? AcmeArgs { get; init; }

    private static Setting[] AcmeSettings() =>
        [
            AcmeSetting(
                "acmeEmail",
                "Contact address of an ACME account. It turns automatic HTTPS on, and accepts the CA's terms of service",
                c => c.AcmeEmail,
                (c, v) => c with { AcmeEmail = v },
                Matching("an email address", EmailPattern)
            ),
            AcmeSetting(
                "acmeServer",
                "Directory URL of the ACME CA; Let's Encrypt by default",
                c => c.AcmeServer,
                (c, v) => c with { AcmeServer = v },
                new("an https:// URL", url =>
                    IsReceiverUrl(url) && url.StartsWith("https://", StringComparison.Ordinal)
                )
                {
                    Pattern = @"https://[^\s]+",
                }
            ),
            AcmeSetting(
                "acmeDNS",
                "lego's code of a DNS provider, for DNS-01 and wildcards; HTTP-01 by default",
                c => c.AcmeDns,
                (c, v) => c with { AcmeDns = v },
                Matching("a code from 'lego dnshelp'", "[a-z0-9][-a-z0-9]{0,62}")
            ),
            AcmeSetting(
                "acmeArgs",
                "Extra global flags of lego, as --NAME=VALUE in a list or separated by spaces",
                c => c.AcmeArgs,
                (c, v) => c with { AcmeArgs = CheckedAcmeArgs(v) },
                SettingSyntax.Words with
                {
                    Pattern = @"--[a-z][-.a-z0-9]*(=\S+)?",
                }
            ) with
            {
                IsSecret = true, // older versions of lego take the key of an external account only as a flag
            },
        ];

    private static string CheckedAcmeArgs(string text) =>
        ExtraArguments.Split(text) is var flags && flags.All(flag => flag is ['-', '-', >= 'a' and <= 'z', ..])
            ? string.Join(' ', flags)
            : throw new FormatException("each flag must be --NAME or --NAME=VALUE");

    private static SettingSyntax Matching(string expected, string pattern) =>
        new(expected, text => Regex.IsMatch(text, $@"\A{pattern}\z", RegexOptions.None, TimeSpan.FromSeconds(10)))
        {
            Pattern = pattern,
        };

    private static Setting AcmeSetting(
        string key,
        string meaning,
        Func<MachineConfig, string?> get,
        Func<MachineConfig, string, MachineConfig> set,
        SettingSyntax syntax
    ) =>
        new(key, Scope.Cluster, meaning, get, set)
        {
            Syntax = syntax,
            ServersOnly = true,
            Restarts = ["ingress"],
        };
}
