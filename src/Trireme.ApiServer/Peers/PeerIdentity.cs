using System.Text.Json;
using Microsoft.AspNetCore.Http;
using Trireme.Api.Models;
using Trireme.ApiServer.Authn;
using Trireme.ApiServer.Requests;
using Trireme.Primitives;
using UserModel = Trireme.Api.Models.Authentication.V1.UserInfo;

namespace Trireme.ApiServer.Peers;

/// <summary>Who asks, as one API server tells another: in one header, which is believed of the front proxy's certificate only.</summary>
/// <remarks>
/// The headers for extension servers would not do. They have no uid, and whoever leads an APIService to the API servers themselves would have them believed there.
/// This one's name begins as theirs do, so that it never leaves on that way: aggregation removes all such that a client has sent.
/// </remarks>
/// <param name="proxies">Verifies certificates by the authorities of front proxies.</param>
/// <param name="allowedNames">Their common names.</param>
internal sealed class PeerIdentity(ClientCertificateAuthenticator proxies, IReadOnlyList<string> allowedNames) : IAuthenticator
{
    /// <summary>Has the user as JSON in base64, in which every name arrives as it is.</summary>
    public const string Header = "X-Remote-Peer-User";

    /// <summary>The value of <see cref="Header"/> for a user.</summary>
    public static string Of(UserInfo user) => Convert.ToBase64String(ModelJson.ToUtf8(new UserModel
    {
        Username = user.Name,
        Uid = user.Uid,
        Groups = [.. user.Groups],
        Extra = user.Extra.ToDictionary(e => e.Key, e => e.Value.ToList(), StringComparer.Ordinal),
    }));

    /// <inheritdoc/>
    public async ValueTask<AuthenticationResult> AuthenticateAsync(HttpContext http, CancellationToken cancellationToken)
    {
        if (!http.Request.Headers.TryGetValue(Header, out var told))
        {
            return AuthenticationResult.NoOpinion;
        }

        var proxy = await proxies.AuthenticateAsync(http, cancellationToken);
        if (proxy.User is null)
        {
            return proxy;
        }

        return !allowedNames.Contains(proxy.User.Name) ? AuthenticationResult.Failed($"x509: {proxy.User.Name} is not among the allowed names of front proxies")
            : Read(told.ToString()) is { } user ? AuthenticationResult.Success(user)
            : AuthenticationResult.Failed($"{Header} does not specify a user");
    }

    private static UserInfo? Read(string text)
    {
        try
        {
            var user = ModelJson.Read<UserModel>(Base64Text.Decode(text));
            var extra = (user.Extra ?? []).ToDictionary(e => e.Key, IReadOnlyList<string> (e) => e.Value, StringComparer.Ordinal);
            return string.IsNullOrEmpty(user.Username) ? null : new UserInfo(user.Username, user.Uid ?? "", user.Groups ?? [], extra);
        }
        catch (Exception e) when (e is FormatException or JsonException or InvalidOperationException)
        {
            return null;
        }
    }
}
