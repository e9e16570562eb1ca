using System.Net;
using System.Net.Sockets;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Settings;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Component.Resources;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.Rollouts;

/// <summary>Checks a machine before and after a change of its settings.</summary>
internal sealed class SettingsHealth(MachineDirectory directory, TimeProvider time)
{
    private const int MaxExits = 3;

    // Administrators and nodes bypass a configured authorizer, so their requests prove nothing about it.
    private const string AccessReview = """
        {"apiVersion":"authorization.k8s.io/v1","kind":"SubjectAccessReview","spec":{
         "user":"system:serviceaccount:default:default","groups":["system:authenticated","system:serviceaccounts"],
         "nonResourceAttributes":{"verb":"get","path":"/api"}}}
        """;

    private static readonly TimeSpan s_poll = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan s_probeTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(90);

    // Longer than the second in which an API server reloads a file.
    private static readonly TimeSpan s_stable = TimeSpan.FromSeconds(2);

    private bool _hadAccess;
    private bool _wasIngressReady;
    private List<string>? _nodeProblems;

    /// <summary>Refuses limits that would evict pods, which no rollback undoes, and notes existing problems.</summary>
    /// <exception cref="PhaseException">The machine is too small for the limits.</exception>
    public async Task CheckBeforeAsync(SettingsPlan plan, CancellationToken cancellationToken)
    {
        var config = plan.Config;
        var mayRestartKubelet =
            (plan.ChangesVirtualIP && config.OutboundProxy().IsSet)
            || plan.Changed.Exists(setting => setting.Restarts.Contains(MachineComponents.Kubelet));
        if (config.IsNode && mayRestartKubelet)
        {
            var (disk, capacity) = (new DriveInfo(directory.Root), MachineResources.Capacity());
            foreach (var key in plan.Undo.Changed)
            {
                if (Shortage(key, config, capacity, disk.TotalSize, disk.AvailableFreeSpace) is { } shortage)
                {
                    throw new PhaseException($"{key} would leave no {shortage} for pods");
                }
            }

            _nodeProblems = await NodeProblemsAsync(config, cancellationToken);
        }

        // The ingress opens its health port only while it has routes to serve.
        var restartsIngress =
            config.IsServer && plan.Changed.Exists(setting => setting.Restarts.Contains(MachineComponents.Ingress));
        _wasIngressReady = restartsIngress && await TryAsync(IngressAsync, cancellationToken) is null;

        var changesAccess = config.IsServer && plan.Changed.Exists(setting => setting.IsApiServerFile);
        _hadAccess = changesAccess && await TryAsync(AccessAsync, cancellationToken) is null;
    }

    /// <summary>Waits until components have been healthy for a moment without a restart.</summary>
    /// <exception cref="PhaseException">One keeps exiting, or is not healthy in time.</exception>
    public async Task WaitAsync(
        MachineConfig config,
        IReadOnlyList<ComponentUnit> units,
        bool checksAccess,
        CancellationToken cancellationToken
    )
    {
        var started = time.GetTimestamp();
        var restarts = units.ToDictionary(unit => unit, unit => unit.Status().Restarts);
        var (healthySince, seenRestarts) = (started, restarts.Values.Sum());
        while (true)
        {
            var probed = time.GetTimestamp();
            var problem = checksAccess
                ? await TryAsync(stop => ProbeAsync(config, MachineComponents.ApiServer, stop), cancellationToken)
                : null;
            foreach (var unit in units)
            {
                var (status, log) = (unit.Status(), directory.LogOf(unit.Name));
                if (status.Pid is null && status.Restarts - restarts[unit] > MaxExits)
                {
                    throw new PhaseException($"{unit.Name} keeps exiting with {status.LastExit} (see {log})");
                }

                var error = status.Pid is null
                    ? "it is not running"
                    : await TryAsync(stop => ProbeAsync(config, unit.Name, stop), cancellationToken);
                problem ??= error is null ? null : $"{unit.Name} is not healthy: {error} (see {log})";
            }

            var total = units.Sum(unit => unit.Status().Restarts);
            if (problem is not null || total != seenRestarts)
            {
                (healthySince, seenRestarts) = (time.GetTimestamp(), total);
            }
            else if (time.GetElapsedTime(healthySince, probed) >= s_stable)
            {
                break;
            }

            if (problem is not null && time.GetElapsedTime(started) > s_timeout)
            {
                throw new PhaseException(problem);
            }

            await Task.Delay(s_poll, time, cancellationToken);
        }

        if (checksAccess && _hadAccess && await TryAsync(AccessAsync, cancellationToken) is { } lockout)
        {
            throw new PhaseException($"service accounts have lost access to the API: {lockout}");
        }
    }

    /// <summary>The resource of which a setting leaves nothing for pods; null if there is none.</summary>
    internal static string? Shortage(
        string key,
        MachineConfig config,
        MachineResources capacity,
        long diskBytes,
        long freeBytes
    )
    {
        var reserved = config.Reserved(capacity);
        var memory =
            reserved.MemoryBytes + MachineConfig.ThresholdBytes(config.EvictionMemory ?? "100Mi", capacity.MemoryBytes);
        return key switch
        {
            "reservedMemory" or "evictionMemory" when memory >= capacity.MemoryBytes => "memory",
            "reservedCPU" when reserved.MilliCpu >= capacity.MilliCpu => "CPU",
            "reservedPIDs" when reserved.Pids >= capacity.Pids => "PIDs",
            "evictionDisk" when MachineConfig.ThresholdBytes(config.EvictionDisk ?? "0", diskBytes) > freeBytes =>
                "disk space",
            _ => null,
        };
    }

    private static async Task<string?> GetAsync(int port, string path, CancellationToken cancellationToken)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using var response = await http.GetAsync(
            new UriBuilder(Uri.UriSchemeHttp, $"{IPAddress.Loopback}", port, path).Uri,
            cancellationToken
        );
        return response.IsSuccessStatusCode ? null : $"/{path} returns {(int)response.StatusCode}";
    }

    internal static Task<string?> IngressAsync(CancellationToken stop) =>
        GetAsync(Ports.IngressHealthz, "readyz", stop);

    private static async Task<string?> ConnectAsync(EndPoint endpoint, CancellationToken cancellationToken)
    {
        using var socket = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Unspecified);
        await socket.ConnectAsync(endpoint, cancellationToken);
        return null;
    }

    private Task<string?> ProbeAsync(MachineConfig config, string component, CancellationToken stop) =>
        component switch
        {
            MachineComponents.ApiServer => ApiServerAsync(stop),
            MachineComponents.Kubelet => KubeletAsync(config, stop),

            // Unlike /health, this ignores the NOSPACE alarm, which a larger quota is meant to end.
            MachineComponents.Etcd => GetAsync(Ports.EtcdMetrics, "readyz", stop),
            MachineComponents.Proxy => GetAsync(config.ProxyHealthPort, "healthz", stop),
            MachineComponents.Ingress when _wasIngressReady => IngressAsync(stop),
            MachineComponents.Scheduler => ConnectAsync(new IPEndPoint(IPAddress.Loopback, Ports.Scheduler), stop),
            MachineComponents.ControllerManager => ConnectAsync(
                new IPEndPoint(IPAddress.Loopback, Ports.ControllerManager),
                stop
            ),
            MachineComponents.Containerd => ConnectAsync(
                new UnixDomainSocketEndPoint(directory.ContainerdSocket),
                stop
            ),
            _ => Task.FromResult<string?>(null),
        };

    private async Task<string?> ApiServerAsync(CancellationToken cancellationToken)
    {
        using var client = Client(ServerCertificates.Admin, MachineConfig.ApiServerUrl(IPAddress.Loopback));
        using var response = await client.SendAsync(HttpMethod.Get, "/readyz", null, null, cancellationToken);
        return response.IsSuccessStatusCode ? null : $"/readyz returns {(int)response.StatusCode}";
    }

    private async Task<string?> KubeletAsync(MachineConfig config, CancellationToken cancellationToken)
    {
        var error = await GetAsync(Ports.KubeletHealthz, "healthz", cancellationToken);
        return error is not null || _nodeProblems is null
            ? error
            : (await NodeProblemsAsync(config, cancellationToken)).Except(_nodeProblems).FirstOrDefault();
    }

    private async Task<List<string>> NodeProblemsAsync(MachineConfig config, CancellationToken cancellationToken)
    {
        using var client = Client(ServerCertificates.KubeletClient, ApiBalancer.LocalUrl);
        var node = await client.GetAsync<Node>(null, config.Name, cancellationToken);
        var pressures = (node.Status?.Conditions ?? [])
            .Where(c => c is { Status: "True", Type: "MemoryPressure" or "DiskPressure" or "PIDPressure" })
            .Select(c => $"the node has {c.Type}");
        return node.IsUp() ? [.. pressures] : ["the node is not ready", .. pressures];
    }

    private async Task<string?> AccessAsync(CancellationToken cancellationToken)
    {
        const string Reviews = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
        using var client = Client(ServerCertificates.Admin, MachineConfig.ApiServerUrl(IPAddress.Loopback));
        using var response = await client.SendAsync(
            HttpMethod.Post,
            Reviews,
            Encoding.UTF8.GetBytes(AccessReview),
            "application/json",
            cancellationToken
        );
        var review = ApiNode.Parse(
            await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync(cancellationToken)
        );
        return review.Find("status", "allowed")?.AsBoolean() == true ? null : "the authorizers refuse API discovery";
    }

    private async Task<string?> TryAsync(
        Func<CancellationToken, Task<string?>> probe,
        CancellationToken cancellationToken
    )
    {
        using var timeout = new CancellationTokenSource(s_probeTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            return await probe(either.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return "it does not respond";
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            return e.Message;
        }
    }

    private ApiClient Client(string certificate, Uri server) =>
        CertificateClient.Create(
            new PkiDirectory(directory.Pki, time, NullLogger.Instance),
            certificate,
            [server],
            "supervisor",
            NullLoggerFactory.Instance,
            time
        );
}
