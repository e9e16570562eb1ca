using System.Buffers.Text;
using Microsoft.Extensions.Logging;
using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Kubelet.Cri.V1;
using Trireme.Kubelet.Objects;
using Trireme.Primitives;

namespace Trireme.Kubelet.Images.Providers;

/// <summary>A registry login, and who may use the images that it pulls; null for every pod.</summary>
internal readonly record struct RegistryLogin(AuthConfig Auth, PullCredential? Owner);

/// <summary>Gets registry logins from credential providers. Their configuration is reloaded on use.</summary>
internal sealed class CredentialProviders(
    string configFile,
    string? directory,
    IApiClient client,
    IPodObjects objects,
    IEventRecorder events,
    TimeProvider time,
    ILogger logger
)
{
    private const long TokenSeconds = 3600;

    private readonly string _directory = Path.GetFullPath(
        directory ?? Path.Join(Path.GetDirectoryName(configFile), "credential-providers")
    );
    private readonly Lock _lock = new();
    private string? _text;
    private List<CredentialProvider> _providers = [];

    /// <summary>Asks the providers that match an image. One that fails is reported and skipped.</summary>
    public async Task<List<RegistryLogin>> LoginsAsync(
        Pod pod,
        ImageReference image,
        CancellationToken cancellationToken
    )
    {
        List<RegistryLogin> logins = [];
        foreach (var provider in Matching(pod, image))
        {
            try
            {
                logins.AddRange(await AskAsync(provider, pod, image, cancellationToken));
            }
            catch (Exception e) when (e is IOException or ApiException or ApiUnavailableException)
            {
                Report(pod, $"Credential provider {provider.Settings.Name} failed", e);
            }
        }

        return logins;
    }

    /// <summary>The pod's service account, if providers pull this image on its behalf. No provider runs.</summary>
    public async Task<PullCredential?> IdentityAsync(Pod pod, ImageReference image, CancellationToken cancellationToken)
    {
        foreach (var token in Matching(pod, image).Select(provider => provider.Settings.Token).OfType<TokenSettings>())
        {
            try
            {
                return HasAccount(pod)
                    ? IdentityOf(pod, await objects.GetTokenAsync(pod, token.Audience, TokenSeconds, cancellationToken))
                    : null;
            }
            catch (Exception e) when (e is ApiException or ApiUnavailableException)
            {
                // The pull reports it.
            }
        }

        return null;
    }

    private static bool HasAccount(Pod pod) => !pod.IsStatic() && pod.Spec?.ServiceAccountName is { Length: > 0 };

    // Tokens are checkpointed, so their UID claim is available after a reboot without the API.
    private static PullCredential IdentityOf(Pod pod, string token)
    {
        var claims = ApiNode.Parse(Base64Url.DecodeFromChars(token.Split('.')[1]));
        var uid = claims.Find("kubernetes.io", "serviceaccount", "uid")?.AsString();
        return new($"serviceaccount:{pod.Namespace()}/{pod.Spec!.ServiceAccountName}/{uid}", new())
        {
            IsAccount = true,
        };
    }

    private async Task<IEnumerable<RegistryLogin>> AskAsync(
        CredentialProvider provider,
        Pod pod,
        ImageReference image,
        CancellationToken cancellationToken
    )
    {
        var token = provider.Settings.Token;
        var account = token is not null && HasAccount(pod) ? await AccountAsync(pod, token, cancellationToken) : null;
        if (account is null && token is { RequiresAccount: true })
        {
            return [];
        }

        var logins = await provider.GetAsync(image, account, cancellationToken);
        return logins.Select(auth => new RegistryLogin(auth, account?.Identity));
    }

    /// <summary>Null if the service account lacks a required annotation.</summary>
    private async Task<ProviderAccount?> AccountAsync(
        Pod pod,
        TokenSettings settings,
        CancellationToken cancellationToken
    )
    {
        var account = await client.GetAsync<ServiceAccount>(
            pod.Namespace(),
            pod.Spec!.ServiceAccountName!,
            cancellationToken
        );
        var present = account.Metadata.Annotations ?? [];
        if (!settings.RequiredAnnotations.All(present.ContainsKey))
        {
            return null;
        }

        ApiObject annotations = [];
        foreach (var key in settings.RequiredAnnotations.Union(settings.OptionalAnnotations).Where(present.ContainsKey))
        {
            annotations[key] = present[key];
        }

        var token = await objects.GetTokenAsync(pod, settings.Audience, TokenSeconds, cancellationToken);
        return new(IdentityOf(pod, token), token, annotations);
    }

    private List<CredentialProvider> Matching(Pod pod, ImageReference image)
    {
        lock (_lock)
        {
            try
            {
                var text = Path.Exists(configFile) ? InputFile.Read(configFile) : null;
                if (text != _text)
                {
                    var settings = text is null ? [] : new CredentialProviderConfig(text, configFile).Providers;
                    _providers = [.. settings.Select(provider => new CredentialProvider(provider, _directory, time))];
                    _text = text;
                }
            }
            catch (ConfigurationException e)
            {
                Report(pod, "The credential provider configuration is invalid and was not applied", e);
            }

            return _providers.FindAll(provider =>
                provider.Settings.MatchImages.Any(pattern => DockerKeyring.Matches(pattern, image))
            );
        }
    }

    // A provider's error output may contain the node's credentials, which the pod's owner must not see.
    private void Report(Pod pod, string problem, Exception cause)
    {
        logger.LogWarning("{Problem}: {Error}", problem, cause.Message);
        events.Event(pod, "Warning", "CredentialProviderFailed", $"{problem}; see the kubelet's log");
    }
}
