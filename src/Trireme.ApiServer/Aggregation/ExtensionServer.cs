using System.Net;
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
    private static readonly UserInfo s_asker = new("system:kube-aggregator", UserInfo.SystemMasters);

    private readonly TaskCompletionSource _asked = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private byte[] _told = [];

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
        var missing = Locate(out var replicas);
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

        _asked.TrySetResult();
        return missing ?? (answer is null ? new(false, "FailedDiscoveryCheck", answers[0].Failure!) : new(true, "Passed", "all checks passed"));
    }

    /// <returns>Why there are none; null when there are.</returns>
    private Availability? Locate(out List<ConnectTarget> replicas)
    {
        replicas = [];
        var (space, name, number) = (spec.Service!.Namespace, spec.Service.Name ?? "", spec.Service.Port ?? 443);
        var called = $"service/{name} in \"{space}\"";
        if (reader.Get("", "services", space, name) is not { } cached)
        {
            return new(false, "ServiceNotFound", $"{called} is not present");
        }

        var service = ModelJson.Read<Service>(cached.Json.Span);
        if (service.Spec?.Type == "ExternalName")
        {
            return new(false, "MissingEndpoints", $"{called} is an ExternalName, and names are not looked up: give it an EndpointSlice with the server's addresses");
        }

        if (service.Spec?.Ports?.Find(p => p.Port == number) is not { } port)
        {
            return new(false, "ServicePortError", $"{called} is not listening on port {number}");
        }

        replicas = [.. ReadyEndpoints.Of(reader, service, port).Select(e => reachable(e.Address, e.Port)).OfType<IPEndPoint>().Distinct().Take(MaxReplicas).Select(e => new ConnectTarget("https", e))];
        return replicas.Count > 0 ? null : new(false, "MissingEndpoints", $"endpointslices for {called} have no addresses with port name \"{port.Name}\"");
    }

    private async Task<Answer> AskAsync(ConnectTarget replica, CancellationToken cancellationToken)
    {
        var url = replica.At(["apis", Version.GroupVersion.Group, Version.GroupVersion.Version], "");
        using var patience = new CancellationTokenSource(s_patience, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, patience.Token);
        try
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, url);
            proxy.Introduce(request.Headers, s_asker);
            using var response = await (Connections ??= proxy.Connect(spec)).SendAsync(request, either.Token);
            if (!response.IsSuccessStatusCode)
            {
                return Failed($"bad status from {url}: {(int)response.StatusCode}");
            }

            await response.Content.LoadIntoBufferAsync(MaxDiscoveryBytes, either.Token);
            var bytes = await response.Content.ReadAsByteArrayAsync(either.Token);
            return new Answer(bytes, bytes.Length > 0 && bytes.SequenceEqual(_told) ? null : ModelJson.Read<APIResourceList>(bytes).Resources ?? [], null);
        }
        catch (Exception e) when (e is HttpRequestException or IOException or JsonException or ConfigurationException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            return Failed(e is OperationCanceledException ? "no answer in time" : e.GetBaseException().Message);
        }

        Answer Failed(string why) => new([], null, $"failing or missing response from {url}: {why}");
    }

    // Without resources when they are those of the last time.
    private sealed record Answer(byte[] Bytes, List<APIResource>? Resources, string? Failure);
}
