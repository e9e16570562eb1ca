using System.Net;
using System.Security.Cryptography;
using System.Text;
using MailKit;
using MailKit.Net.Smtp;
using MailKit.Security;
using MimeKit;
using Trireme.Primitives;

namespace Trireme.Cluster.Notifications;

/// <summary>Sends an alert to one address, as plain text.</summary>
internal sealed class MailChannel(MailUrl mail, string to, IPAddress self) : IChannel
{
    // Providers refuse more than a few connections at once.
    private static readonly SemaphoreSlim s_connections = new(2);

    // Servers delay their greeting and scan the message. To give up after they have queued it would send it twice.
    public TimeSpan Timeout => TimeSpan.FromSeconds(45);

    public async Task<Receipt> SendAsync(Delivery delivery, CancellationToken cancellationToken)
    {
        // As for HTTPS: a revocation list that cannot be fetched must not silence alerts.
        using var client = new SmtpClient { CheckCertificateRevocation = false };
        using var message = Compose(delivery);

        // Strict servers refuse a host name without a domain, and accept an address.
        client.LocalDomain = self.ToString();
        await s_connections.WaitAsync(cancellationToken);
        try
        {
            await client.ConnectAsync(mail.Server.IdnHost, mail.Port, SecurityOf(mail), cancellationToken);
            if (mail.Login is { } login)
            {
                await client.AuthenticateAsync(login, cancellationToken);
            }

            var reply = await client.SendAsync(message, cancellationToken);
            await client.DisconnectAsync(quit: true, cancellationToken);
            return Receipt.Accepted($"SMTP 250: {reply.ResponseText}");
        }
        catch (SmtpCommandException error)
        {
            return Receipt.Refused($"SMTP {(int)error.StatusCode}: {error.Message}");
        }
        catch (Exception error) when (IsOfServer(error))
        {
            return Receipt.Refused(error.Message);
        }
        finally
        {
            s_connections.Release();
        }
    }

    /// <summary>A server on port 465 expects TLS at once (RFC 8314), so both sides would wait for the other.</summary>
    internal static SecureSocketOptions SecurityOf(MailUrl mail) =>
        mail switch
        {
            { IsUnencrypted: true } => SecureSocketOptions.None,
            { Server.Scheme: "smtps" } or { Port: 465 } => SecureSocketOptions.SslOnConnect,
            _ => SecureSocketOptions.StartTls,
        };

    // NotSupportedException means that the server lacks STARTTLS or a way to log in.
    private static bool IsOfServer(Exception error) =>
        error
            is AuthenticationException
                or ProtocolException
                or SslHandshakeException
                or ServiceNotAuthenticatedException
                or ServiceNotConnectedException
                or NotSupportedException;

    private MimeMessage Compose(Delivery delivery)
    {
        var title = AlertPayload.Title(delivery);
        var subject = delivery.Alert.Subject is { } about ? $"{title}: {about}" : title;
        var text = delivery.IsResolved ? $"This is over: {delivery.Alert.Description}" : delivery.Alert.Description;
        var from = new MailboxAddress("Trireme", mail.From);

        // The same for each attempt, so that a mailbox can drop a duplicate.
        var identity = $"{delivery.Cluster} {delivery.Alert.Key} {delivery.Alert.Since:O} {delivery.Sequence} {to}";
        var digest = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(identity)), 0, 16);
        var message = new MimeMessage
        {
            Subject = SecretPatterns.Truncate(subject, maxLength: 400).ReplaceLineEndings(" "),
            Date = delivery.Time,
            MessageId = $"{digest}@{from.Domain}",
            Body = new TextPart("plain") { Text = $"{text}\n\nSince {delivery.Alert.Since:u}\n" },
        };
        message.From.Add(from);
        message.To.Add(new MailboxAddress("", to));

        // Keeps out-of-office replies away (RFC 3834).
        message.Headers.Add("Auto-Submitted", "auto-generated");
        return message;
    }
}
