using System.Collections.Concurrent;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using Trireme.Client;
using Trireme.Client.Access;
using Trireme.Primitives;

namespace Trireme.Cluster.Diagnostics;

/// <summary>Decides who may read metrics: whoever may get <c>nodes/metrics</c>, as at the kubelet.</summary>
internal sealed class ScrapeAccess(IApiClient client, string node, TimeProvider time)
{
    /// <summary>How long an accepted scraper stays accepted without the API, when metrics matter most.</summary>
    public static readonly TimeSpan OutageGrace = TimeSpan.FromHours(1);

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(3);

    private readonly BearerTokens _tokens = new(client, time);
    private readonly NodeAccess _access = new(client, node, time);
    private readonly ConcurrentDictionary<string, long> _accepted = new();

    /// <param name="caller">The owner of a verified client certificate, if any.</param>
    /// <param name="header">The Authorization header.</param>
    /// <param name="cancellationToken">Ends the check.</param>
    public async Task<HttpStatusCode> CheckAsync(Caller? caller, string header, CancellationToken cancellationToken)
    {
        var credential = caller is null ? header : $"{caller.Name}\n{string.Join('\n', caller.Groups)}";
        var key = Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(credential)));
        foreach (var expired in _accepted.Where(entry => time.GetElapsedTime(entry.Value) > OutageGrace))
        {
            _accepted.TryRemove(expired);
        }

        try
        {
            var status = await Deadline.RunAsync(s_timeout, time, AskAsync, cancellationToken);
            if (status == HttpStatusCode.OK)
            {
                _accepted[key] = time.GetTimestamp();
            }
            else
            {
                _accepted.TryRemove(key, out _);
            }

            return status;
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            return _accepted.ContainsKey(key) ? HttpStatusCode.OK : HttpStatusCode.ServiceUnavailable;
        }

        async Task<HttpStatusCode> AskAsync(CancellationToken stop)
        {
            if ((caller ?? await _tokens.OwnerAsync(header, stop)) is not { } who)
            {
                return HttpStatusCode.Unauthorized;
            }

            return await _access.MayAsync(who, "GET", "/metrics", stop) ? HttpStatusCode.OK : HttpStatusCode.Forbidden;
        }
    }
}
