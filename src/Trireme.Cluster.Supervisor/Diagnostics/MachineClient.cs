using System.Collections.Concurrent;
using System.Net;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Trireme.Api;
using Trireme.Cluster.Pki;
using Trireme.Primitives;

namespace Trireme.Cluster.Diagnostics;

/// <summary>A server's client for other machines' supervisors. It needs neither etcd nor the API.</summary>
public sealed class MachineClient(MachineDirectory directory, TimeProvider time) : IDisposable
{
    private const int MaxResponseBytes = 64 << 20;

    private static readonly TimeSpan s_logTimeout = TimeSpan.FromSeconds(30);

    private readonly ConcurrentDictionary<string, bool> _isWitness = new();
    private readonly Dictionary<string, (HttpClient Client, (DateTime, DateTime) Written)> _clients = [];
    private readonly Lock _lock = new();

    internal int Port { get; init; } = Ports.SupervisorMetrics;

    internal TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>As <see cref="MachineLogs.ReadAsync"/>, for another machine.</summary>
    public async IAsyncEnumerable<LogEntry?> ReadLogsAsync(
        KnownMachine machine,
        LogQuery query,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var body = JsonSerializer.Serialize(query, DiagnosticsJson.Default.LogQuery);
        using var response = await Deadline.RunAsync(
            s_logTimeout,
            time,
            stop => SendAsync(machine.Address, DiagnosticsServer.LogsPath, body, stop),
            cancellationToken
        );
        using var reader = new StreamReader(await response.Content.ReadAsStreamAsync(cancellationToken));
        while (await Deadline.RunAsync(s_logTimeout, time, ReadLineAsync, cancellationToken) is { } line)
        {
            yield return line.Length == 0
                ? null
                : Parse(line, DiagnosticsJson.Default.LogEntry) with
                {
                    Machine = machine.Name,
                };
        }

        Task<string?> ReadLineAsync(CancellationToken stop) => reader.ReadLineAsync(stop).AsTask();
    }

    public void Dispose()
    {
        lock (_lock)
        {
            foreach (var (client, _) in _clients.Values)
            {
                client.Dispose();
            }
        }
    }

    /// <summary>Gets a path, or posts a body to it.</summary>
    internal Task<string> ReadAsync(
        string address,
        string path,
        string? body,
        TimeSpan timeout,
        CancellationToken cancellationToken
    ) =>
        Deadline.RunAsync(
            timeout,
            time,
            async stop =>
            {
                using var response = await SendAsync(address, path, body, stop);
                await response.Content.LoadIntoBufferAsync(MaxResponseBytes, stop);
                return await response.Content.ReadAsStringAsync(stop);
            },
            cancellationToken
        );

    internal static T Parse<T>(string json, JsonTypeInfo<T> type) =>
        ConfigurationException.Reading("The answer", () =>
            JsonSerializer.Deserialize(json, type) ?? throw new JsonException("it is empty")
        );

    private async Task<HttpResponseMessage> SendAsync(
        string address,
        string path,
        string? body,
        CancellationToken cancellationToken
    )
    {
        var url = new UriBuilder(Uri.UriSchemeHttps, address, Port, path).Uri;
        var isWitness = _isWitness.GetValueOrDefault(address);
        try
        {
            return await SendAsAsync(isWitness);
        }
        catch (HttpRequestException error) when (error.HttpRequestError == HttpRequestError.SecureConnectionError)
        {
            try
            {
                // A witness has certificates of the etcd CA only, and without the API its role is not known.
                return await SendAsAsync(!isWitness);
            }
            catch (Exception second) when (ExpectedFailure.Is(second))
            {
                throw new IOException($"TLS to {url.Authority} failed: {error.GetBaseException().Message}", second);
            }
        }

        async Task<HttpResponseMessage> SendAsAsync(bool toWitness)
        {
            var client = toWitness
                ? ClientFor(PkiDirectory.EtcdCa, ServerCertificates.EtcdHealthcheckClient)
                : ClientFor(PkiDirectory.ClusterCa, ServerCertificates.Supervisor);
            using var request = new HttpRequestMessage(body is null ? HttpMethod.Get : HttpMethod.Post, url);
            request.Content = body is null ? null : new StringContent(body);
            var response = await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
            _isWitness[address] = toWitness;
            if (response.StatusCode != HttpStatusCode.OK)
            {
                response.Dispose();
                throw new IOException($"{url.Authority} answered HTTP {(int)response.StatusCode}");
            }

            return response;
        }
    }

    private HttpClient ClientFor(string ca, string identity)
    {
        var caFile = Path.Combine(directory.Pki, ca + ".crt");
        var own = Path.Combine(directory.Pki, identity);
        var written = (File.GetLastWriteTimeUtc(caFile), File.GetLastWriteTimeUtc(own + ".crt"));
        lock (_lock)
        {
            if (_clients.TryGetValue(ca, out var known) && known.Written == written)
            {
                return known.Client;
            }

            // A client from before a rotation may still be in use. Its connections close once they are idle.
            var client = PeerHttp.Create(caFile, own, ConnectTimeout, time);
            _clients[ca] = (client, written);
            return client;
        }
    }
}
