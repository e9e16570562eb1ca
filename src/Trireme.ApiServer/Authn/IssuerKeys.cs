using Microsoft.IdentityModel.Tokens;
using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;
using Trireme.Primitives;

namespace Trireme.ApiServer.Authn;

/// <summary>The keys of an OpenID provider (OpenID Connect Discovery 1.0). The last ones known stay while it is away: its outage locks nobody out who has a token.</summary>
internal sealed class IssuerKeys(string issuer, Uri discovery, string? authorities, TimeProvider time)
{
    private static readonly TimeSpan s_pace = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_age = TimeSpan.FromMinutes(5);
    private readonly HttpClient _http = OutsideClient.Trusting(authorities, static handler =>
    {
        // .NET follows no redirect from HTTPS to HTTP.
        (handler.AllowAutoRedirect, handler.MaxAutomaticRedirections) = (true, 10);
        OutboundProxy.FromEnvironment(Environment.GetEnvironmentVariable).Configure(handler);
    });

    private readonly Lock _lock = new();
    private volatile IList<SecurityKey> _keys = [];
    private Task? _fetch;
    private long _askedAt;

    /// <summary>Why the last attempt to get them failed.</summary>
    public string? Failure { get; private set; }

    /// <summary>Only who names an unknown key waits for the provider, and strangers cannot make it be asked often.</summary>
    public async ValueTask<IList<SecurityKey>> GetAsync(string id, CancellationToken cancellationToken)
    {
        var isKnown = _keys.Any(key => id.Length == 0 || key.KeyId == id);
        Task fetch;
        lock (_lock)
        {
            if (_fetch is null || time.GetElapsedTime(_askedAt) > (isKnown ? s_age : s_pace))
            {
                (_askedAt, _fetch) = (time.GetTimestamp(), Task.Run(FetchAsync, CancellationToken.None));
            }

            fetch = _fetch;
        }

        await (isKnown ? Task.CompletedTask : fetch.WaitAsync(cancellationToken));
        return _keys;
    }

    private async Task FetchAsync()
    {
        using var patience = new CancellationTokenSource(s_pace, time);
        try
        {
            var provider = ApiNode.Parse(await _http.GetByteArrayAsync(discovery, patience.Token));
            if (provider["issuer"]?.AsString() != issuer || !Uri.TryCreate(provider["jwks_uri"]?.AsString(), UriKind.Absolute, out var keys) || keys.Scheme != Uri.UriSchemeHttps)
            {
                throw new FormatException($"{discovery} has a different issuer, or no https jwks_uri");
            }

            (_keys, Failure) = (new JsonWebKeySet(await _http.GetStringAsync(keys, patience.Token)).GetSigningKeys(), null);
        }
        catch (Exception e) when (e is OperationCanceledException or FormatException or ArgumentException || ExpectedFailure.Is(e))
        {
            Failure = e.GetBaseException().Message;
        }
    }
}
