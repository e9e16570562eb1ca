using System.Net;
using System.Text;
using System.Text.Json;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Apiextensions.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Audit.Machines;
using Trireme.Client;

namespace Trireme.Audit.Reading;

/// <summary>Reads the <see cref="Inventory"/> of any Kubernetes, by GET alone and from the servers' caches, so that it works without a quorum too.</summary>
/// <param name="get">Status code and body of a path.</param>
/// <param name="time">Clock.</param>
public sealed class ClusterReader(Func<string, CancellationToken, Task<(int Code, byte[] Body)>> get, TimeProvider time)
{
    private const int FewAnswers = 10_000;

    /// <summary>Whether events are read too.</summary>
    public bool WithEvents { get; init; }

    /// <summary>The namespace that is read of kinds which may not be read in all.</summary>
    public string? OwnNamespace { get; init; }

    /// <summary>Reads everything. Kinds that are refused are named in <see cref="Inventory.Unseen"/>.</summary>
    /// <exception cref="ApiException">Pods cannot be read, or the server fails.</exception>
    /// <exception cref="ApiUnavailableException">No server answers.</exception>
    public async Task<Inventory> ReadAsync(CancellationToken cancellationToken)
    {
        var now = time.GetUtcNow();
        var lists = await Task.WhenAll(AuditedKind.All.Concat(WithEvents ? [AuditedKind.Of<Event>()] : []).Select(kind => ListAsync(kind, null, cancellationToken)));

        // Without the pods, or with what a busy server has withheld, no finding would look like a clean bill.
        if (lists.FirstOrDefault(l => l.Failure is { Code: not (HttpStatusCode.Forbidden or HttpStatusCode.NotFound) } || (l.Kind.Type == typeof(Pod) && l.Objects.Count == 0 && l.Failure is not null))
            .Failure is { } failure)
        {
            throw failure;
        }

        var defined = lists.SelectMany(l => l.Objects).OfType<CustomResourceDefinition>().Select(d => d.Metadata.Name).ToHashSet();
        var installed = AuditedKind.Optional.Where(kind => defined.Contains($"{kind.Resource.Plural}.{kind.Resource.Group}"));
        lists = [.. lists, .. await Task.WhenAll(installed.Select(kind => ListAsync(kind, null, cancellationToken)))];

        var others = await Task.WhenAll(get("/version", cancellationToken), get("/metrics", cancellationToken), get("/readyz/etcd", cancellationToken));
        var metrics = new MetricsText(others[1].Code == 200 ? Encoding.UTF8.GetString(others[1].Body) : "");
        var answers = metrics.Samples("apiserver_request_total", "code").ToList();
        return new Inventory
        {
            Objects = [.. lists.SelectMany(l => l.Objects)],
            Complete = lists.Where(l => l.Failure is null).Select(l => l.Kind.Type).ToHashSet(),
            Unseen = [.. lists.Where(l => l.Failure is not null).GroupBy(l => l.Failure!.Code, l => l.Kind.Resource.Plural)
                .Select(g => $"{string.Join(", ", g)} (cannot be listed cluster-wide): {g.Key}")],
            Now = now,
            Version = others[0] is (200, [(byte)'{', ..] version) ? ObjectScanner.GetString(version, "gitVersion") : null,
            Runtime = others[0] is (200, [(byte)'{', ..] build) ? ObjectScanner.GetString(build, "goVersion") : null,
            IsReadOnly = others[2].Code >= 500,
            ErrorShare = answers.Sum(a => a.Value) is >= FewAnswers and var all ? answers.Where(a => a.Label.StartsWith('5')).Sum(a => a.Value) / all : null,
            StoreBytes = metrics.Samples("apiserver_storage_size_bytes").Select(s => s.Value).DefaultIfEmpty().Max(),
        };
    }

    private async Task<(AuditedKind Kind, List<IKubernetesObject> Objects, ApiException? Failure)> ListAsync(AuditedKind kind, string? @namespace, CancellationToken cancellationToken)
    {
        var (code, body) = await get(kind.Resource.Path(@namespace) + "?resourceVersion=0", cancellationToken);
        if (code != 200)
        {
            var some = code == 403 && kind.Resource.Namespaced && @namespace is null && OwnNamespace is not null ? (await ListAsync(kind, OwnNamespace, cancellationToken)).Objects : [];
            return (kind, some, ApiException.From((HttpStatusCode)code, body));
        }

        try
        {
            var objects = kind.ReadList(body).ToList();
            objects.ForEach(o => o.Kind = kind.Resource.Kind);
            return (kind, objects, null);
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException or FormatException)
        {
            return (kind, [], ApiException.From(HttpStatusCode.BadGateway, "The response is not from a Kubernetes API server. Check the server URL"u8));
        }
    }
}
