using System.Net;
using System.Text.RegularExpressions;

namespace Trireme.Cluster;

/// <summary>The value of <c>notifyEmail</c>: a mail server, a sender and the recipients.</summary>
public sealed partial class MailUrl
{
    public const string Form =
        "smtp://USER:PASSWORD@HOST:PORT?from=ADDRESS&to=ADDRESS,ADDRESS, with percent-encoded USER and PASSWORD; "
        + "or smtps://; or without a login and with &tls=off";

    private const int MaxRecipients = 10;

    private MailUrl(Uri server, string from, string[] to) => (Server, From, To) = (server, from, to);

    public Uri Server { get; }

    public string From { get; }

    public IReadOnlyList<string> To { get; }

    public int Port { get; private init; }

    public NetworkCredential? Login { get; private init; }

    public bool IsUnencrypted { get; private init; }

    /// <summary>Null if the text does not have the <see cref="Form"/>.</summary>
    public static MailUrl? Parse(string text)
    {
        if (
            !Uri.TryCreate(text.Trim(), UriKind.Absolute, out var url)
            || url is not { Scheme: "smtp" or "smtps", Host.Length: > 0, AbsolutePath: "/", Fragment: "", Port: not 0 }
        )
        {
            return null;
        }

        // Not read as a form, in which the plus sign of an address would be a space.
        var options = url
            .Query.TrimStart('?')
            .Split('&')
            .Select(option => option.Split('=', 2))
            .ToLookup(pair => pair[0], pair => Uri.UnescapeDataString(pair[^1]));
        var to = options["to"].SelectMany(list => list.Split(',')).ToArray();
        var isUnencrypted = options.Contains("tls");
        var mayBeUnencrypted = options["tls"].All(value => value == "off") && url is { Scheme: "smtp", UserInfo: "" };
        if (
            options["from"].ToArray() is not [var from]
            || to.Length is 0 or > MaxRecipients
            || !to.Append(from).All(address => Address().IsMatch(address))
            || options.Any(option => option.Key is not ("from" or "to" or "tls"))
            || (isUnencrypted && !mayBeUnencrypted)
        )
        {
            return null;
        }

        var login = url.UserInfo.Split(':', 2).Select(Uri.UnescapeDataString).ToArray();
        return new(url, from, to)
        {
            Port = url.Port > 0 ? url.Port : DefaultPort(url.Scheme, isUnencrypted),
            Login = url.UserInfo.Length == 0 ? null : new(login[0], login.ElementAtOrDefault(1) ?? ""),
            IsUnencrypted = isUnencrypted,
        };
    }

    private static int DefaultPort(string scheme, bool isUnencrypted) =>
        (scheme, isUnencrypted) switch
        {
            ("smtps", _) => 465,
            (_, true) => 25,
            _ => 587,
        };

    [GeneratedRegex(@"\A[A-Za-z0-9_+'=-]+(\.[A-Za-z0-9_+'=-]+)*@[A-Za-z0-9-]+(\.[A-Za-z0-9-]+)*\z")]
    private static partial Regex Address();
}
