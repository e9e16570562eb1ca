using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Trireme.Api.Discovery;
using Trireme.Api.Models;
using Trireme.Api.Models.Apiregistration.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Schema;
using Trireme.ApiServer.Connect;
using Trireme.ApiServer.Requests;
using Trireme.Primitives;

namespace Trireme.ApiServer.Aggregation;

/// <summary>The condition <c>Available</c> of an APIService, in Kubernetes' words.</summary>
internal sealed record Availability(bool IsAvailable, string Reason, string Message);

/// <summary>The server behind one APIService, as this API server finds it. Each of its replicas is asked, and requests go only to those that answer.</summary>
/// <remarks>One at a time calls <see cref="LookAsync"/>; any thread may read.</remarks>
internal sealed class ExtensionServer(APIServiceSpec spec, IResourceReader reader, Func<string, int, IPEndPoint?> reachable, FrontProxy proxy, TimeProvider time) : IDisposable
{
    private const int MaxReplicas = 16;
    private const int MaxDiscoveryBytes = 16 << 20;

    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_openApiInterval = TimeSpan.FromMinutes(1);
    private static readonly UserInfo s_asker = new("system:kube-aggregator", UserInfo.SystemMasters);

    private readonly TaskCompletionSource _asked = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private byte[] _told = [];
    private (string Host, IPAddress[] Addresses) _resolved = ("", []);
    private (Task<bool?> Answer, long At)? _openApi;

    /// <summary>Completes when the replicas were asked once, or never will be.</summary>
    public Task Asked => _asked.Task;

    /// <summary>What it serves; the same object for as long as that stays.</summary>
    public ExtensionVersion Version { get; private set; } = new(new GroupVersion(spec.Group ?? "", spec.Version ?? ""), spec.GroupPriorityMinimum, spec.VersionPriority, [], false);

    /// <summary>The replicas that answered last.</summary>
    public IReadOnlyList<ConnectTarget> Replicas { get; private set; } = [];

    /// <summary>Connections to them; there once a replica was asked.</summary>
    public HttpMessageInvoker? Connections { get; private set; }

    public void Dispose()
    {
        _asked.TrySetResult();
        Connections?.Dispose();
    }

    /// <summary>Asks all replicas what they serve.</summary>
    public async Task<Availability> LookAsync(CancellationToken cancellationToken)
    {
        var replicas = new List<ConnectTarget>();
        var missing = await LocateAsync(replicas, cancellationToken);
        var answers = await Task.WhenAll(replicas.Select(r => AskAsync(r, cancellationToken)));
        Replicas = [.. replicas.Where((_, i) => answers[i].Failure is null)];
        var answer = Array.Find(answers, a => a.Failure is null);
        if (answer?.Resources is not null)
        {
            (_told, Version) = (answer.Bytes, Version with { Resources = answer.Resources, IsCurrent = true });
        }
        else if (Version.IsCurrent != Replicas.Count > 0)
        {
            Version = Version with { IsCurrent = Replicas.Count > 0 };
        }

        FollowOpenApi(cancellationToken);
        _asked.TrySetResult();
        return missing ?? (answer is null ? new(false, "FailedDiscoveryCheck", answers[0].Failure!) : new(true, "Passed", "all checks passed"));
    }

    /// <summary>Asks now and then whether there is an OpenAPI document. The answer is picked up by a later look: availability neither waits for it nor depends on it.</summary>
    private void FollowOpenApi(CancellationToken cancellationToken)
    {
        if (_openApi is { Answer: { IsCompletedSuccessfully: true, Result: { } hasOpenApi } } && hasOpenApi != Version.HasOpenApi)
        {
            Version = Version with { HasOpenApi = hasOpenApi };
        }

        // The document of a built-in version stays ours, whoever serves it at the moment.
        var isDue = _openApi is not { } last || time.GetElapsedTime(last.At) > (last.Answer is { IsCompletedSuccessfully: true, Result: null } ? s_patience : s_openApiInterval);
        if (isDue && Replicas.Count > 0 && !BuiltInResources.All.Any(r => r.GroupVersion == Version.GroupVersion))
        {
            _openApi = (HasOpenApiAsync(Replicas[0], $"apis/{Version.GroupVersion}", cancellationToken), time.GetTimestamp());
        }
    }

    /// <returns>Null when the replica does not tell.</returns>
    private async Task<bool?> HasOpenApiAsync(ConnectTarget replica, string path, CancellationToken cancellationToken)
    {
        try
        {
            var (code, bytes) = await GetAsync(replica.At(["openapi", "v3"], ""), cancellationToken);
            return bytes is null ? (code == HttpStatusCode.NotFound ? false : null) : JsonElement.Parse(bytes).TryGetProperty("paths", out var paths) && paths.TryGetProperty(path, out _);
        }
        catch (Exception e) when (e is HttpRequestException or IOException or JsonException or InvalidOperationException or OperationCanceledException)
        {
            return null;
        }
    }

    /// <returns>Why there are none; null when there are.</returns>
    private async Task<Availability?> LocateAsync(List<ConnectTarget> replicas, CancellationToken cancellationToken)
    {
        var (space, name, number) = (spec.Service!.Namespace, spec.Service.Name ?? "", spec.Service.Port ?? 443);
        var called = $"service/{name} in \"{space}\"";
        if (reader.Get("", "services", space, name) is not { } cached)
        {
            return new(false, "ServiceNotFound", $"{called} is not present");
        }

        var service = ModelJson.Read<Service>(cached.Json.Span);
        if (service.Spec is { Type: "ExternalName", ExternalName: { } host })
        {
            replicas.AddRange(Targets((await ResolveAsync(host, cancellationToken)).Select(address => (address.ToString(), number))));
            return replicas.Count > 0 ? null : new(false, "MissingEndpoints", $"{called} names {host}, which has no address that the API server may connect to");
        }

        if (service.Spec?.Ports?.Find(p => p.Port == number) is not { } port)
        {
            return new(false, "ServicePortError", $"{called} is not listening on port {number}");
        }

        replicas.AddRange(Targets(ReadyEndpoints.Of(reader, service, port)));
        return replicas.Count > 0 ? null : new(false, "MissingEndpoints", $"endpointslices for {called} have no addresses with port name \"{port.Name}\"");
    }

    private IEnumerable<ConnectTarget> Targets(IEnumerable<(string Address, int Port)> endpoints) =>
        endpoints.Select(e => reachable(e.Address, e.Port)).OfType<IPEndPoint>().Distinct().Take(MaxReplicas).Select(e => new ConnectTarget("https", e));

    /// <summary>Resolves here, not when connecting, so that a name cannot lead to an address that an endpoint may not have.</summary>
    private async Task<IPAddress[]> ResolveAsync(string host, CancellationToken cancellationToken)
    {
        try
        {
            _resolved = (host, await Dns.GetHostAddressesAsync(host, cancellationToken).WaitAsync(s_patience, time, cancellationToken));
        }
        catch (Exception e) when (e is SocketException or TimeoutException or ArgumentException)
        {
            // A DNS outage does not take down a server that still answers at its last addresses.
        }

        return _resolved.Host == host ? _resolved.Addresses : [];
    }

    private async Task<Answer> AskAsync(ConnectTarget replica, CancellationToken cancellationToken)
    {
        var url = replica.At(["apis", Version.GroupVersion.Group, Version.GroupVersion.Version], "");
        try
        {
            var (code, bytes) = await GetAsync(url, cancellationToken);
            if (bytes is null)
            {
                return Failed($"bad status from {url}: {(int)code}");
            }

            return new Answer(bytes, bytes.Length > 0 && bytes.SequenceEqual(_told) ? null : ModelJson.Read<APIResourceList>(bytes).Resources ?? [], null);
        }
        catch (Exception e) when (e is HttpRequestException or IOException or JsonException or ConfigurationException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            return Failed(e is OperationCanceledException ? "request timed out" : e.GetBaseException().Message);
        }

        Answer Failed(string why) => new([], null, $"failing or missing response from {url}: {why}");
    }

    /// <returns>The body of a success only.</returns>
    private async Task<(HttpStatusCode Code, byte[]? Body)> GetAsync(Uri url, CancellationToken cancellationToken)
    {
        using var patience = new CancellationTokenSource(s_patience, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, patience.Token);
        using var request = new HttpRequestMessage(HttpMethod.Get, url);
        proxy.Introduce(request.Headers, s_asker);
        using var response = await (Connections ??= proxy.Connect(spec)).SendAsync(request, either.Token);
        if (!response.IsSuccessStatusCode)
        {
            return (response.StatusCode, null);
        }

        await response.Content.LoadIntoBufferAsync(MaxDiscoveryBytes, either.Token);
        return (response.StatusCode, await response.Content.ReadAsByteArrayAsync(either.Token));
    }

    // Without resources when they are those of the last time.
    private sealed record Answer(byte[] Bytes, List<APIResource>? Resources, string? Failure);
}
