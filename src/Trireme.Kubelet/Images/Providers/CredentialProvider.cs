using System.Text.Json;
using Trireme.Api.Documents;
using Trireme.Kubelet.Cri.V1;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Kubelet.Images.Providers;

/// <summary>The service account on whose behalf a provider is asked.</summary>
internal sealed record ProviderAccount(PullCredential Identity, string Token, ApiObject Annotations);

/// <summary>Runs one credential provider, and caches its answers in memory.</summary>
internal sealed class CredentialProvider(ProviderSettings settings, string directory, TimeProvider time)
{
    private const int MaxResponseBytes = 1 << 20;
    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(1);
    private static readonly string[] s_keyTypes = ["Image", "Registry", "Global"];

    private readonly Lock _lock = new();
    private readonly RecentlyUsed<string, Answer> _cache = new(1024);
    private readonly Dictionary<string, Task<Answer>> _running = new(StringComparer.Ordinal);

    public ProviderSettings Settings => settings;

    /// <summary>The logins for an image, the most specific first.</summary>
    /// <exception cref="IOException">The provider failed. The message may contain its standard error.</exception>
    public async Task<IEnumerable<AuthConfig>> GetAsync(
        ImageReference image,
        ProviderAccount? account,
        CancellationToken cancellationToken
    )
    {
        var answer = await FindOrStartAsync(image, account).WaitAsync(cancellationToken);
        return answer.Logins.For(image).Select(credential => credential.Auth);
    }

    private static string RepositoryOf(ImageReference image) => $"{image.Registry}/{image.Repository}";

    private Task<Answer> FindOrStartAsync(ImageReference image, ProviderAccount? account)
    {
        lock (_lock)
        {
            foreach (var type in s_keyTypes)
            {
                if (_cache.TryGet(KeyOf(type, image, account), out var cached) && time.GetUtcNow() < cached.Expires)
                {
                    return Task.FromResult(cached);
                }
            }

            // Pods that start together share one run, so none of them may cancel it.
            var key = KeyOf("Image", image, account);
            return _running[key] = _running.GetValueOrDefault(key) ?? Task.Run(() => RefreshAsync(key, image, account));
        }
    }

    private string KeyOf(string type, ImageReference image, ProviderAccount? account)
    {
        var subject = type switch
        {
            "Image" => RepositoryOf(image),
            "Registry" => image.Registry,
            _ => "",
        };
        var token = settings.Token?.CachesPerToken == true ? account?.Token : null;
        return $"{account?.Identity.Secret}\n{account?.Annotations}\n{token}\n{subject}";
    }

    private async Task<Answer> RefreshAsync(string key, ImageReference image, ProviderAccount? account)
    {
        try
        {
            var answer = Parse(await RunAsync(image, account), account);
            lock (_lock)
            {
                _cache.Set(KeyOf(answer.KeyType, image, account), answer);
            }

            return answer;
        }
        catch (Exception e) when (e is JsonException or ApiDocumentException)
        {
            // The parser's message could quote a password.
            throw new IOException("the response is not valid JSON");
        }
        finally
        {
            lock (_lock)
            {
                _running.Remove(key);
            }
        }
    }

    private async Task<ApiNode> RunAsync(ImageReference image, ProviderAccount? account)
    {
        var request = new ApiObject
        {
            ["apiVersion"] = settings.ApiVersion,
            ["kind"] = "CredentialProviderRequest",
            ["image"] = RepositoryOf(image),
        };
        if (account is not null)
        {
            request["serviceAccountToken"] = account.Token;
            request["serviceAccountAnnotations"] = account.Annotations;
        }

        var (output, length) = (new byte[MaxResponseBytes], 0);
        var process = new ChildProcess(Path.Combine(directory, settings.Name), settings.Args, s_timeout)
        {
            Input = $"{request}\n",
            ReadOutput = ReadAsync,
            Time = time,
        };
        foreach (var (name, value) in settings.Env)
        {
            process.Environment[name] = value;
        }

        var result = await process.RunAsync(CancellationToken.None);
        return result.Succeeded ? ApiNode.Parse(output.AsSpan(0, length)) : throw new IOException(result.Error);

        async Task ReadAsync(Stream stream, CancellationToken stop)
        {
            length = await stream.ReadAtLeastAsync(output, output.Length, throwOnEndOfStream: false, stop);
            if (length == output.Length)
            {
                throw new IOException("the response exceeds 1 MiB");
            }
        }
    }

    private Answer Parse(ApiNode response, ProviderAccount? account)
    {
        if (
            response["kind"]?.AsString() != "CredentialProviderResponse"
            || response["apiVersion"]?.AsString() != settings.ApiVersion
        )
        {
            throw new IOException($"the response is not a CredentialProviderResponse of {settings.ApiVersion}");
        }

        if (response["cacheKeyType"]?.AsString() is not { } type || !s_keyTypes.Contains(type))
        {
            throw new IOException("cacheKeyType must be Image, Registry or Global");
        }

        var duration = settings.DefaultCacheDuration;
        if (response["cacheDuration"] is { } given && !GoDuration.TryParse(given.AsString() ?? "", out duration))
        {
            throw new IOException("cacheDuration must be a duration such as 12h");
        }

        // A token is bound to one pod, and must not be cached for the others of its service account.
        var auth = response["auth"]?.AsObject() ?? [];
        var returnsToken =
            account is not null && auth.Any(login => login.Value["password"]?.AsString() == account.Token);
        if (returnsToken && settings.Token?.CachesPerToken != true)
        {
            throw new IOException("returning the service account token as the password needs cacheType: Token");
        }

        var logins = new DockerKeyring();
        logins.AddEntries(settings.Name, auth.ToUtf8(), nested: false);
        return new(type, time.GetUtcNow() + duration, logins);
    }

    private sealed record Answer(string KeyType, DateTimeOffset Expires, DockerKeyring Logins);
}
