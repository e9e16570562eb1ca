using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Security;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Primitives;

namespace Trireme.Cluster.Diagnostics;

/// <summary>Fetches the metrics that components serve on loopback, and those of DNS pods and witnesses.</summary>
/// <param name="isRunning">Whether a component runs; null if this machine does not have it.</param>
/// <param name="witnesses">The witnesses that this machine relays.</param>
/// <param name="machines">Reaches them.</param>
/// <param name="time">Measures timeouts.</param>
internal sealed class MetricsRelay(
    Func<string, bool?> isRunning,
    Func<IEnumerable<KnownMachine>> witnesses,
    MachineClient machines,
    TimeProvider time
) : IDisposable
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(5);
    private static readonly string[] s_witnessComponents = ["supervisor", "etcd"];

    private readonly HttpClient _client = CreateClient();

    public IReadOnlyDictionary<string, string> Sources { get; init; } =
        new Dictionary<string, string>
        {
            ["supervisor"] = $"http://127.0.0.1:{Ports.SupervisorMetrics}/metrics",
            ["etcd"] = $"http://127.0.0.1:{Ports.EtcdMetrics}/metrics",
            ["scheduler"] = $"https://127.0.0.1:{Ports.Scheduler}/metrics",
            ["controller-manager"] = $"https://127.0.0.1:{Ports.ControllerManager}/metrics",
            ["proxy"] = $"http://127.0.0.1:{Ports.ProxyHealthz}/metrics",
            ["ingress"] = $"http://127.0.0.1:{Ports.IngressHealthz}/metrics",
            ["containerd"] = $"http://127.0.0.1:{Ports.ContainerdMetrics}/v1/metrics",
            ["storage-agent"] = $"http://127.0.0.1:{Ports.StorageMetrics}/metrics",
        };

    /// <summary>The proxy's port, which a setting can change.</summary>
    public Func<int>? ProxyPort { get; init; }

    /// <summary>Lists the cluster DNS pods of this node.</summary>
    public Func<CancellationToken, Task<IReadOnlyList<Pod>>>? DnsPods { get; init; }

    /// <summary>Null for an unknown name. Empty for a component that is not in use, which is no failure.</summary>
    public async Task<string?> ReadAsync(string component, CancellationToken cancellationToken)
    {
        if (component == "witnesses")
        {
            var pages = witnesses()
                .SelectMany(w => s_witnessComponents.Select(name => ReadWitnessAsync(w, name, cancellationToken)));
            return string.Concat(await Task.WhenAll(pages));
        }

        if (component == "dns")
        {
            return await Deadline.RunAsync(s_timeout, time, ReadDnsAsync, cancellationToken);
        }

        if (!Sources.TryGetValue(component, out var url))
        {
            return null;
        }

        if (component == "proxy" && ProxyPort is not null)
        {
            url = new UriBuilder(url) { Port = ProxyPort() }.ToString();
        }

        if (isRunning(component) is not { } runs)
        {
            return "";
        }

        try
        {
            return await Deadline.RunAsync(
                s_timeout,
                time,
                stop => _client.GetStringAsync(url, stop),
                cancellationToken
            );
        }
        catch (HttpRequestException error)
            when (component == "ingress" && runs && error.HttpRequestError == HttpRequestError.ConnectionError)
        {
            // The ingress opens its port only while there is an Ingress or a Gateway.
            return "";
        }
    }

    public void Dispose() => _client.Dispose();

    /// <summary>Adds labels to each sample. Comments are dropped, since they must not repeat on one page.</summary>
    internal static string AddLabels(string page, string labels) =>
        string.Concat(
            page.Split('\n')
                .Where(line => !line.StartsWith('#'))
                .Select(line =>
                    line.AsSpan().IndexOfAny('{', ' ') switch
                    {
                        <= 0 => "",
                        var end when line[end] == '{' => line.Insert(end + 1, labels + ",") + "\n",
                        var end => line.Insert(end, "{" + labels + "}") + "\n",
                    }
                )
        );

    [SuppressMessage("Security", "CA5359", Justification = "Self-signed, on loopback, and no credential is sent.")]
    private static HttpClient CreateClient()
    {
        var tls = new SslClientAuthenticationOptions
        {
            CertificateChainPolicy = OfflineChain.TrustingNone(),
            RemoteCertificateValidationCallback = (_, _, _, _) => true,
        };
        var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            AllowAutoRedirect = false,
            SslOptions = tls,
        };
        return new HttpClient(handler) { MaxResponseContentBufferSize = 16 << 20 };
    }

    private async Task<string> ReadDnsAsync(CancellationToken cancellationToken)
    {
        var pages = new List<string>();
        foreach (var pod in DnsPods is null ? [] : await DnsPods(cancellationToken))
        {
            var port = pod.Spec?.Containers?.SelectMany(c => c.Ports ?? []).FirstOrDefault(p => p.Name == "metrics");
            if (port?.ContainerPortValue is { } number && IPAddress.TryParse(pod.Status?.PodIP, out var address))
            {
                var url = new UriBuilder(Uri.UriSchemeHttp, address.ToString(), number, "/metrics").Uri;
                var page = await _client.GetStringAsync(url, cancellationToken);
                pages.Add(AddLabels(page, $"pod=\"{pod.Metadata.Name}\""));
            }
        }

        return string.Concat(pages);
    }

    private async Task<string> ReadWitnessAsync(KnownMachine witness, string name, CancellationToken cancellationToken)
    {
        var labels = $"job=\"{name}\",node=\"{Uri.EscapeDataString(witness.Name)}\"";
        try
        {
            var page = await machines.ReadAsync(
                witness.Address,
                $"/metrics/{name}",
                null,
                s_timeout,
                cancellationToken
            );
            return AddLabels(page + "\nup 1", labels);
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            return AddLabels("up 0", labels);
        }
    }
}
