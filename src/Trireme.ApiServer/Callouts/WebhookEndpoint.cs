using System.Net;
using System.Net.Http.Headers;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.Extensions.Logging;
using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Settings;
using Trireme.Component.Certificates;
using Trireme.Primitives;

namespace Trireme.ApiServer.Callouts;

/// <summary>A webhook of the server itself (tokens, authorization, audit), as a kubeconfig describes it: its cluster is the webhook, its user this server. Thread-safe.</summary>
/// <remarks>No message of this class holds anything that was sent or answered, or a credential: they end in logs.</remarks>
internal sealed class WebhookEndpoint
{
    // Without rules, whose complaints would quote values.
    private const string Schema = "{type: object, x-kubernetes-preserve-unknown-fields: true}";
    private const int MaxAnswerBytes = 1 << 20;

    // Strangers can cause calls, by any token: they must not cause as many connections.
    private const int MaxConnections = 128;

    private static readonly string[] s_refused = ["insecure-skip-tls-verify", "proxy-url", "exec", "auth-provider", "as"];

    private readonly string _directory;
    private readonly Uri _url;
    private readonly string? _serverName, _tokenFile;
    private readonly AuthenticationHeaderValue? _credentials;
    private readonly HttpClient _http;

    private WebhookEndpoint(ApiObject file, string directory, bool mayBePlain, TimeProvider time, ILogger log)
    {
        _directory = directory;
        var (cluster, user) = Choose(file);
        if (Array.Find(s_refused, field => (cluster[field] ?? user[field]) is { } set && set.AsBoolean() != false && set.AsString() != "") is { } refused)
        {
            throw new FormatException($"{refused} is not supported for webhooks");
        }

        _url = Uri.TryCreate(cluster.GetString("server"), UriKind.Absolute, out var url) && url is { Scheme: "https" or "http", UserInfo: "" }
            ? url
            : throw new FormatException("server must be an https or http URL without user information");
        (_serverName, _tokenFile) = (Text(cluster, "tls-server-name"), PathOf(user, "tokenFile"));
        _credentials = Text(user, "token") is { } token ? Bearer(token)
            : Text(user, "username") is { } name ? new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes($"{name}:{Text(user, "password")}")))
            : null;
        if (_url is { Scheme: "http", IsLoopback: false } && (!mayBePlain || _credentials is not null || _tokenFile is not null))
        {
            throw new FormatException("server must be an https URL, unless it is on loopback");
        }

        var certificate = ClientCertificate(user, time, log);
        _http = OutsideClient.Trusting(Pem(cluster, "certificate-authority"), handler =>
        {
            // A name that moves, and a certificate that was replaced, are noticed.
            (handler.MaxConnectionsPerServer, handler.PooledConnectionLifetime) = (MaxConnections, TimeSpan.FromMinutes(5));
            handler.SslOptions.LocalCertificateSelectionCallback = certificate is null ? null : (_, _, _, _, _) => certificate();
        });
        _http.MaxResponseContentBufferSize = MaxAnswerBytes;
    }

    /// <summary>What this very webhook has answered: it goes when the kubeconfig changes.</summary>
    public RememberedReviews Answers { get; } = new();

    /// <summary>Follows a kubeconfig; paths in it are relative to its directory.</summary>
    /// <param name="path">The file; null for none.</param>
    /// <param name="mayBePlain">Whether http will do beyond loopback: not where the answer decides who gets in.</param>
    /// <param name="time">When files are looked at again.</param>
    /// <param name="log">Told of changes.</param>
    /// <exception cref="ConfigurationException">The file is wrong.</exception>
    /// <exception cref="IOException">A file that it names cannot be read.</exception>
    public static SettingsFile<WebhookEndpoint> Follow(string? path, bool mayBePlain, TimeProvider time, ILogger log) =>
        new(path, Schema, file => new(file, Path.GetDirectoryName(Path.GetFullPath(path!))!, mayBePlain, time, log), time, log, holdsSecrets: true);

    /// <summary>Sends JSON, once.</summary>
    /// <returns>The body of an answer that says success.</returns>
    /// <exception cref="CalloutException">There is none.</exception>
    public async Task<byte[]> PostAsync(ReadOnlyMemory<byte> body, CancellationToken cancellationToken)
    {
        try
        {
            using var request = new HttpRequestMessage(HttpMethod.Post, _url) { Content = new ReadOnlyMemoryContent(body) };
            (request.Headers.Host, request.Content.Headers.ContentType) = (_serverName, new(JsonAnswer.ContentType));
            request.Headers.Authorization = _tokenFile is null ? _credentials : Bearer((await File.ReadAllTextAsync(_tokenFile, cancellationToken)).Trim());
            request.Headers.Accept.Add(new(JsonAnswer.ContentType));
            using var response = await _http.SendAsync(request, cancellationToken);
            var code = response.StatusCode;
            return response.IsSuccessStatusCode
                ? await response.Content.ReadAsByteArrayAsync(cancellationToken)
                : throw new CalloutException($"the server responded with the status code {(int)code}")
                {
                    IsFinal = code is < HttpStatusCode.InternalServerError and not (HttpStatusCode.TooManyRequests or HttpStatusCode.RequestTimeout),
                };
        }
        catch (HttpRequestException e) when (e.HttpRequestError == HttpRequestError.InvalidResponse)
        {
            throw new CalloutException($"{_url.Authority} sent an invalid HTTP response");
        }
        catch (Exception e) when (e is not CalloutException && (e is FormatException || ExpectedFailure.Is(e)))
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw new CalloutException($"Post to {_url.Authority}: {e.GetBaseException().Message}", e);
        }
    }

    private static AuthenticationHeaderValue Bearer(string token) =>
        token.AsSpan().ContainsAnyExceptInRange('!', '~') ? throw new FormatException("the token contains invalid characters") : new("Bearer", token);

    /// <summary>Files for webhooks often have no context: one cluster, and at most one user, say what is meant.</summary>
    private static (ApiObject Cluster, ApiObject User) Choose(ApiObject file)
    {
        var context = Find(file, "context", Text(file, "current-context"));
        var user = context is not null && Text(context, "user") is null ? null : Find(file, "user", context?.GetString("user"));
        return (Find(file, "cluster", context is null ? null : Text(context, "cluster")) ?? throw new FormatException("no cluster is specified"), user ?? []);
    }

    private static ApiObject? Find(ApiObject file, string what, string? name) =>
        (file.GetArray(what + "s")?.Objects ?? []).Where(entry => name is null || entry.GetString("name") == name).ToList() switch
        {
            [var one] => one.GetObject(what) ?? [],
            [] => name is null ? null : throw new FormatException($"{what} \"{name}\" does not exist"),
            _ => throw new FormatException($"there is more than one {what}, and current-context does not select one"),
        };

    private static string? Text(ApiObject owner, string field) => owner[field] is not { } value ? null
        : (value.AsString() ?? throw new FormatException($"{field} must be a string")) is { Length: > 0 } text ? text : null;

    private string? PathOf(ApiObject owner, string field) => Text(owner, field) is { } path ? Path.Combine(_directory, path) : null;

    private string? Pem(ApiObject owner, string field) =>
        Text(owner, field + "-data") is { } data ? Encoding.UTF8.GetString(Base64Text.Decode(data))
        : PathOf(owner, field) is { } path ? File.ReadAllText(path) is { Length: > 0 } pem ? pem : throw new FormatException($"{path} is empty")
        : null;

    private Func<X509Certificate2>? ClientCertificate(ApiObject user, TimeProvider time, ILogger log)
    {
        if ((PathOf(user, "client-certificate"), PathOf(user, "client-key")) is ({ } path, { } key))
        {
            var files = new CertificateFiles(path, key, time, log);
            return () => files.Current.Certificate;
        }

        var certificate = Pem(user, "client-certificate") is { } pem ? X509Certificate2.CreateFromPem(pem, Pem(user, "client-key")) : null;
        return certificate is null ? null : () => certificate;
    }
}
