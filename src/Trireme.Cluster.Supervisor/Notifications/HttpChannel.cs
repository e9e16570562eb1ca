using System.Net.Http.Headers;
using System.Text;
using Trireme.Primitives;

namespace Trireme.Cluster.Notifications;

/// <summary>Sends one request, and judges the reply by its body too, because many services fail with status 200.</summary>
internal sealed class HttpChannel(Uri url, WebhookFormat format, MachineConfig config) : IChannel
{
    private const int MaxReplyBytes = 1024;

    // Shorter parts of a URL are words such as "hooks" and "topic", which a reply needs to make sense.
    private const int MinSecretLength = 8;

    public TimeSpan Timeout => TimeSpan.FromSeconds(10);

    public async Task<Receipt> SendAsync(Delivery delivery, CancellationToken cancellationToken)
    {
        if (format.Objection is { } objection)
        {
            return Receipt.Refused(objection);
        }

        // A redirect would turn the POST into a GET, which looks like a delivery.
        var handler = new SocketsHttpHandler { UseProxy = false, AllowAutoRedirect = false };
        using var client = new HttpClient(config.OutboundProxy().Configure(handler));
        using var request = format.CreateRequest(new UriBuilder(url) { UserName = "", Password = "" }, delivery);
        request.Headers.Authorization = Authorization();
        request.Headers.TryAddWithoutValidation("User-Agent", Api.ProductVersion.UserAgent("notifications"));
        using var response = await client.SendAsync(
            request,
            HttpCompletionOption.ResponseHeadersRead,
            cancellationToken
        );
        var reply = await ReadStartAsync(response, cancellationToken);
        var advice = format.Advise(reply) is { } text ? $" ({text})" : "";
        var detail =
            $"HTTP {(int)response.StatusCode}{advice}" + (reply.Length == 0 ? "" : $": {WithoutSecrets(reply)}");
        return response.IsSuccessStatusCode && format.Confirms(reply)
            ? Receipt.Accepted(detail)
            : Receipt.Refused(detail);
    }

    // A receiver that has sent its status has the alert. Sending it again because the body is late would never end.
    private static async Task<string> ReadStartAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        var (buffer, length) = (new byte[MaxReplyBytes], 0);
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(TimeSpan.FromSeconds(2));
        try
        {
            await using var body = await response.Content.ReadAsStreamAsync(deadline.Token);
            while (await body.ReadAsync(buffer.AsMemory(length), deadline.Token) is > 0 and var count)
            {
                length += count;
                if (length == buffer.Length)
                {
                    break;
                }
            }
        }
        catch (Exception error) when (error is IOException or OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
        }

        return Encoding.UTF8.GetString(buffer, 0, length).Trim();
    }

    // Error pages repeat the URL, which is the credential of most webhooks.
    private string WithoutSecrets(string reply) =>
        $"{url.UserInfo}/{url.PathAndQuery}"
            .Split(['/', '?', '&', '=', ':'])
            .SelectMany(part => new[] { part, Uri.UnescapeDataString(part) })
            .Append(config.NotifyToken ?? "")
            .Where(part => part.Length >= MinSecretLength)
            .Aggregate(reply, (text, secret) => text.Replace(secret, SecretPatterns.Mask, StringComparison.Ordinal));

    private AuthenticationHeaderValue? Authorization()
    {
        if (url.UserInfo.Length == 0)
        {
            return format.TakesToken && config.NotifyToken is { } token ? new("Bearer", token) : null;
        }

        var login = url.UserInfo.Contains(':', StringComparison.Ordinal) ? url.UserInfo : url.UserInfo + ":";
        return new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(Uri.UnescapeDataString(login))));
    }
}
