using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;

namespace Trireme.Cluster.Ssh;

/// <summary>Where the user's own ssh connects. Whatever is unset comes from their ssh configuration.</summary>
/// <param name="Host">A host name, an alias or an IP address.</param>
public sealed partial record SshTarget(string Host)
{
    /// <summary>The exit code by which ssh reports its own failure, as opposed to the command's.</summary>
    public const int ConnectionFailed = 255;

    private static readonly string[] s_options =
    [
        "LogLevel=ERROR",
        "ConnectTimeout=30",
        "ServerAliveInterval=5",
        "ServerAliveCountMax=12",
        // As in scp: these settings are meant for interactive logins and break a command.
        "RemoteCommand=none",
        "ClearAllForwardings=yes",
    ];

    public string? User { get; init; }

    public ushort? Port { get; init; }

    /// <summary>Absolute path of a file to use instead of <c>~/.ssh/config</c>.</summary>
    public string? ConfigFile { get; init; }

    /// <summary>Reads <c>[USER@]HOST[:PORT]</c>; null if the text is anything else.</summary>
    /// <remarks>ssh hands user and host to a shell in ProxyCommand, so only plain characters are accepted.</remarks>
    public static SshTarget? TryParse(string text)
    {
        var at = text.LastIndexOf('@');
        var user = at < 0 ? null : text[..at];
        var match = HostAndPort().Match(text[(at + 1)..]);
        var host = match.Groups["host"].Value;
        var isBadAddress = host.Contains(':', StringComparison.Ordinal) && !IPAddress.TryParse(host, out _);
        if (!match.Success || isBadAddress || (user is not null && !IsUserName(user)))
        {
            return null;
        }

        var target = new SshTarget(host) { User = user };
        if (!match.Groups["port"].Success)
        {
            return target;
        }

        var isPort = ushort.TryParse(match.Groups["port"].Value, CultureInfo.InvariantCulture, out var port);
        return isPort && port > 0 ? target with { Port = port } : null;
    }

    public static bool IsUserName(string text) => UserName().IsMatch(text);

    /// <summary>The arguments of ssh up to the remote command. They leave host key checking alone.</summary>
    /// <param name="mayPrompt">Whether ssh may ask for a passphrase or about an unknown host key.</param>
    public List<string> Arguments(bool mayPrompt)
    {
        List<string> arguments = ["-T", .. s_options.SelectMany(option => new[] { "-o", option })];
        Add("-o", mayPrompt ? null : "BatchMode=yes");
        Add("-F", ConfigFile);
        Add("-l", User);
        Add("-p", Port?.ToString(CultureInfo.InvariantCulture));
        Add("--", Host);
        return arguments;

        void Add(string flag, string? value)
        {
            if (value is not null)
            {
                arguments.AddRange([flag, value]);
            }
        }
    }

    public override string ToString() => User is null ? Host : $"{User}@{Host}";

    [GeneratedRegex(@"\A[A-Za-z_][A-Za-z0-9_.-]{0,31}\z")]
    private static partial Regex UserName();

    [GeneratedRegex(
        @"\A(((?<host>[A-Za-z0-9_][A-Za-z0-9_.-]{0,252})|\[(?<host>[0-9A-Fa-f:.]+)\])(:(?<port>[0-9]+))?"
            + @"|(?<host>[0-9A-Fa-f]*:[0-9A-Fa-f:.]+))\z"
    )]
    private static partial Regex HostAndPort();
}
