using Microsoft.AspNetCore.WebUtilities;
using Trireme.Api.Routes;
using Trireme.Ingress.Access;
using Trireme.Ingress.Backends;
using Trireme.Ingress.Routing;
using IngressObject = Trireme.Api.Models.Networking.V1.Ingress;

namespace Trireme.Ingress.Planning;

/// <summary>Compiles the access annotations of one Ingress.</summary>
/// <remarks>Methods throw <see cref="UnsupportedValueException"/> for a restriction that cannot be enforced.</remarks>
internal sealed class GuardCompiler(IngressObject ingress, References references, Stock stock, Plan plan)
{
    private readonly NginxAnnotations _nginx = references.Classifier.AnnotationsOf(ingress);

    public static bool AsksForCertificates(NginxAnnotations nginx) =>
        nginx["auth-tls-secret"] is not null && nginx["auth-tls-verify-client"] != "off";

    /// <summary>Returns null if there is nothing to check.</summary>
    public Guard? Compile(ClientCertificatePolicy? certificates)
    {
        var list = _nginx["allowlist-source-range"] is null ? "whitelist-source-range" : "allowlist-source-range";
        var guard = new Guard
        {
            Allowed = _nginx.Restrictions.Any(restriction => restriction.Key == list) ? _nginx.Ranges(list) : null,
            Denied = _nginx.Ranges("denylist-source-range"),
            Certificates = certificates,
            Limits = [.. Limit("limit-rps", 1), .. Limit("limit-rpm", 60)],
            Unlimited = _nginx.Ranges("limit-allowlist") ?? _nginx.Ranges("limit-whitelist") ?? [],
            Logins = [.. new ILogin?[] { Basic(), External() }.OfType<ILogin>()],
            AnySuffices = _nginx["satisfy"] == "any",
        };
        return guard.Restricts || guard.Limits.Length > 0 ? guard : null;
    }

    public ClientCertificatePolicy Certificates() =>
        new(references.Authorities(ingress, _nginx["auth-tls-secret"]!), _nginx.Number("auth-tls-verify-depth") ?? 1)
        {
            IsRequired = _nginx["auth-tls-verify-client"] is null or "on",
            AllowsUntrusted = _nginx["auth-tls-verify-client"] == "optional_no_ca",
            Subject = _nginx["auth-tls-match-cn"] is { } pattern ? references.NginxPattern(ingress, pattern) : null,
            ErrorPage = _nginx["auth-tls-error-page"],
            ForwardsCertificate = _nginx.Flag("auth-tls-pass-certificate-to-upstream") == true,
        };

    private ClientRateLimit[] Limit(string name, double seconds)
    {
        if (_nginx.Number(name) is not (> 0 and var count))
        {
            return [];
        }

        // nginx counts the burst in addition to the request that is within the rate.
        var burst = int.CreateSaturating(((long)count * (_nginx.Number("limit-burst-multiplier") ?? 5)) + 1);
        return [stock.RateLimits[($"{ingress.Metadata.Uid}/{name}", count / seconds, burst)]];
    }

    private BasicLogin? Basic()
    {
        if (_nginx["auth-type"] is null)
        {
            return null;
        }

        var name = _nginx["auth-secret"] ?? "";
        var secret = references.Secret(ingress, name);
        var data = secret.Data ?? throw new UnsupportedValueException(secret.Problem!);
        var turns = stock.HashingTurns[ingress.Metadata.Namespace!];
        var users = stock.Passwords[(data, _nginx["auth-secret-type"] == "auth-map", turns)];
        if (users.IsEmpty)
        {
            throw new UnsupportedValueException(
                $"Secret \"{name}\" has no users: put an htpasswd file in its key auth"
            );
        }

        if (users.Unusable > 0)
        {
            plan.Warn(
                ingress,
                "UnsupportedPassword",
                $"{users.Unusable} of the users in Secret \"{name}\" cannot log in: use {PasswordHash.Formats}"
            );
        }

        return new BasicLogin(users, _nginx["auth-realm"] ?? "");
    }

    private ExternalLogin? External()
    {
        if (_nginx["auth-url"] is not { } text)
        {
            return null;
        }

        var url = NginxTemplate.ParseAuthUrl(text)!;
        plan.NeedsNodes = true;
        return new ExternalLogin(stock.Auth, url)
        {
            Service = ServiceOf(url),
            Method = HttpMethod.Parse(_nginx["auth-method"] ?? "GET"),
            SignIn = SignIn(),
            ReturnTo = _nginx["auth-request-redirect"] ?? "$request_uri",
            ResponseHeaders =
            [
                .. AnnotationValues
                    .Items(_nginx["auth-response-headers"])
                    .Where(name => !HeaderChanges.IsFraming(name)),
            ],
            AlwaysSetsCookies = _nginx.Flag("auth-always-set-cookie") == true,
        };
    }

    private Upstream? ServiceOf(AuthUrl url)
    {
        if (stock.Auth.ServiceOf(url.Host) is not { } service)
        {
            return null;
        }

        var (backend, problem) = references.Backend(service, url.Port, null, isGrpc: false);
        return backend.Upstream ?? throw new UnsupportedValueException($"auth-url: {problem!.Message}");
    }

    private string? SignIn()
    {
        if (_nginx["auth-signin"] is not { } url)
        {
            return null;
        }

        var parameter = _nginx["auth-signin-redirect-param"] ?? "rd";
        var back = $"{parameter}=$scheme://$http_host$escaped_request_uri";
        return url.Split('?', 2) switch
        {
            [_, var query] when QueryHelpers.ParseQuery(query).ContainsKey(parameter) => url,
            [_, _] => $"{url}&{back}",
            _ => $"{url}?{back}",
        };
    }
}
