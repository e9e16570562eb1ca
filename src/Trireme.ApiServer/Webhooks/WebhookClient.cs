using System.Collections.Concurrent;
using System.Text;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.ApiServer.Connect;
using Trireme.ApiServer.Requests;
using Trireme.Primitives;

namespace Trireme.ApiServer.Webhooks;

/// <summary>A webhook gave no answer, or none that makes sense.</summary>
internal sealed class WebhookException(string message, Exception? inner = null) : ExpectedException(message, inner);

/// <summary>Calls one webhook, of admission or of conversion. Thread-safe.</summary>
/// <remarks>
/// A Service's replicas are called directly, in turn. When one fails, or is silent for a quarter of the time, the next is asked as well, and the first is asked last for a while: a replica
/// on a machine that has died fails no request. Webhooks have to bear being asked twice in any Kubernetes.
/// </remarks>
/// <param name="config">A <c>clientConfig</c>.</param>
/// <param name="reader">Finds Services.</param>
/// <param name="time">Timeouts.</param>
internal sealed class WebhookClient(ApiObject config, IResourceReader reader, TimeProvider time)
{
    private const int MaxReplicas = 3;
    private static readonly TimeSpan s_disfavour = TimeSpan.FromSeconds(30);

    private readonly ApiObject? _service = config.GetObject("service");
    private readonly ConcurrentDictionary<Uri, long> _failed = new();
    private readonly Lazy<HttpClient> _http = new(() => OutsideClient.Trusting(Encoding.UTF8.GetString(Base64Text.Decode(config.GetString("caBundle") ?? ""))));
    private uint _turn;

    private string? Host => _service is null ? null : $"{_service.GetString("name")}.{_service.GetString("namespace")}.svc";

    /// <summary>Sends a review.</summary>
    /// <param name="kind">Its group and kind.</param>
    /// <param name="versions">Those that the webhook understands.</param>
    /// <param name="request">What is asked; it gets a uid.</param>
    /// <param name="timeout">For all replicas together.</param>
    /// <param name="cancellationToken">Ends it.</param>
    /// <returns>The <c>response</c> to that very request.</returns>
    /// <exception cref="WebhookException">There is none.</exception>
    public async Task<ApiObject> ReviewAsync((string Group, string Name) kind, ApiArray? versions, ApiObject request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var (version, uid) = (versions?.Strings.FirstOrDefault(v => v is "v1" or "v1beta1") ?? "v1", Guid.NewGuid().ToString());
        request.SetFirst("uid", uid);
        var review = new ApiDocument($"{kind.Group}/{version}", kind.Name) { ["request"] = request };
        var answer = await CallAsync(review.ToUtf8(), timeout, cancellationToken);
        return answer.Root.GetObject("response") switch
        {
            null => throw Invalid("webhook response was absent"),
            var response when version != "v1" => response,
            var response when response.GetString("uid") != uid => throw Invalid($"expected response.uid=\"{uid}\", got \"{response.GetString("uid")}\""),
            _ when (answer.ApiVersion, answer.Kind) != (review.ApiVersion, review.Kind) =>
                throw Invalid($"expected webhook response of {review.ApiVersion}, Kind={review.Kind}, got {answer.ApiVersion}, Kind={answer.Kind}"),
            var response => response,
        };
    }

    public static WebhookException Invalid(string why) => new("received invalid webhook response: " + why);

    private async Task<ApiDocument> CallAsync(byte[] body, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var patience = new CancellationTokenSource(timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(patience.Token, cancellationToken);
        var query = $"timeout={timeout.TotalSeconds:0}s";
        try
        {
            return await FirstAnswerAsync(new(Targets(query)), body, timeout / 4, either.Token);
        }
        catch (Exception e) when (e is OperationCanceledException or FormatException || ExpectedFailure.Is(e))
        {
            cancellationToken.ThrowIfCancellationRequested();
            var url = config.GetString("url") ?? $"https://{Host}:{_service?["port"]}{_service?.GetString("path")}";
            throw new WebhookException($"failed to call webhook: Post \"{url}?{query}\": {(e is OperationCanceledException ? "context deadline exceeded" : e.GetBaseException().Message)}", e);
        }
        finally
        {
            await either.CancelAsync();
        }
    }

    private async Task<ApiDocument> FirstAnswerAsync(Queue<Uri> targets, byte[] body, TimeSpan silence, CancellationToken cancellationToken)
    {
        var asked = new List<Task>();
        while (true)
        {
            if (targets.TryDequeue(out var target))
            {
                asked.Add(PostAsync(target, body, cancellationToken));
            }

            var ended = await Task.WhenAny(targets.Count > 0 ? [.. asked, Task.Delay(silence, time, cancellationToken)] : asked);
            if (asked.Remove(ended) && (ended.IsCompletedSuccessfully || asked.Count + targets.Count == 0))
            {
                return await (Task<ApiDocument>)ended;
            }

            if (target is not null)
            {
                _failed[target] = time.GetTimestamp();
            }
        }
    }

    private async Task<ApiDocument> PostAsync(Uri target, byte[] body, CancellationToken cancellationToken)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, target) { Content = new ByteArrayContent(body) };
        (request.Headers.Host, request.Content.Headers.ContentType) = (Host, new(JsonAnswer.ContentType));
        request.Headers.Accept.Add(new(JsonAnswer.ContentType));
        using var response = await _http.Value.SendAsync(request, cancellationToken);
        return response.IsSuccessStatusCode
            ? ApiDocument.Parse(await response.Content.ReadAsByteArrayAsync(cancellationToken))
            : throw new WebhookException($"the server responded with the status code {(int)response.StatusCode}");
    }

    private IEnumerable<Uri> Targets(string query)
    {
        if (_service is null)
        {
            return [new UriBuilder(config.GetString("url") ?? "") { Query = query }.Uri];
        }

        var (name, number) = (_service.GetString("name") ?? "", _service.GetInt32("port") ?? 443);
        var service = ModelJson.Read<Service>((reader.Get("", "services", _service.GetString("namespace"), name) ?? throw new WebhookException($"service \"{name}\" not found")).Json.Span);
        var ends = service.Spec is { Type: "ExternalName", ExternalName: { } external } ? [(external, number)]
            : ReadyEndpoints.Of(reader, service, service.Spec?.Ports?.Find(p => p.Port == number) ?? throw new WebhookException($"no service port {number} found for service \"{name}\""));
        var first = ends.Count > 0 ? (int)(Interlocked.Increment(ref _turn) % ends.Count) : throw new WebhookException($"no endpoints available for service \"{name}\"");
        foreach (var forgiven in _failed.Where(f => time.GetElapsedTime(f.Value) > s_disfavour))
        {
            _failed.TryRemove(forgiven);
        }

        return ends[first..].Concat(ends[..first]).Select(e => new UriBuilder("https", e.Address, e.Port, _service.GetString("path")) { Query = query }.Uri)
            .OrderBy(_failed.ContainsKey).Take(MaxReplicas);
    }
}
