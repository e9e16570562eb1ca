using System.Text.Json;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Cri.V1;

namespace Trireme.Kubelet.Images;

/// <summary>The registry logins that every pod of a node may use, from the cluster's registry settings.</summary>
internal static class NodeCredentials
{
    /// <summary>The logins for an image's mirrors and registry, each bound to its server.</summary>
    /// <exception cref="CriException">The file is unreadable, which fails the pull.</exception>
    public static List<AuthConfig> For(ImageReference image, string? file)
    {
        if (!File.Exists(file))
        {
            return [];
        }

        try
        {
            using var document = JsonDocument.Parse(File.ReadAllBytes(file));
            var (root, host) = (document.RootElement, DockerKeyring.CanonicalHost(image.Registry));
            return root.TryGetProperty(host, out var entries) || root.TryGetProperty("*", out entries)
                ? [.. entries.EnumerateArray().Select(Read)]
                : [];
        }
        catch (Exception e)
            when (e is IOException or JsonException or InvalidOperationException or KeyNotFoundException)
        {
            throw new CriException(Grpc.Core.StatusCode.FailedPrecondition, $"cannot read the credentials in {file}");
        }
    }

    private static AuthConfig Read(JsonElement entry)
    {
        var login = DockerKeyring.ReadLogin(entry) ?? throw new JsonException();
        login.ServerAddress = entry.GetProperty("serveraddress").GetString() ?? throw new JsonException();
        return login;
    }
}
