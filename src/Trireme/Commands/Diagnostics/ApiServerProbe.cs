using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Cluster.Reporting;
using Trireme.Primitives;

namespace Trireme.Commands.Diagnostics;

/// <summary>Checks <c>/readyz</c> at the addresses of a kubeconfig.</summary>
internal static class ApiServerProbe
{
    public static Task<ApiServerStatus[]> RunAsync(ApiClientOptions options, CancellationToken cancellationToken) =>
        Task.WhenAll(options.Servers.Select(url => ProbeAsync(options with { Servers = [url] }, cancellationToken)));

    private static async Task<ApiServerStatus> ProbeAsync(ApiClientOptions options, CancellationToken cancellationToken)
    {
        var address = $"{options.Servers[0].Host}:{options.Servers[0].Port}";
        using var client = ApiClient.Create(
            options,
            NullLoggerFactory.Instance,
            TimeProvider.System,
            ProductVersion.UserAgent("status")
        );
        try
        {
            using var response = await client.SendAsync(HttpMethod.Get, "/readyz", null, null, cancellationToken);
            var reason = response.IsSuccessStatusCode ? null : $"HTTP {(int)response.StatusCode} {response.StatusCode}";
            return new(address, response.IsSuccessStatusCode, reason);
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            return new(address, false, error.Message);
        }
    }
}
