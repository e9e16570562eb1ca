using System.Net;
using System.Net.Sockets;
using System.Text;
using Trireme.Api.Models.Networking.V1;
using Trireme.Chaos.Evidence;
using Trireme.Chaos.Observers;
using Trireme.Cluster.Manifests;

namespace Trireme.Chaos.Faults.Situations;

/// <summary>Requests that the ingress must refuse, and a slow one that it must let through.</summary>
internal sealed class IngressRequests(SituationContext context)
{
    private const int Port = 80;
    private const string Nginx = "nginx.ingress.kubernetes.io/";

    // Each of them shuts out an anonymous client on the lab's host.
    private static readonly (string Annotation, string Value)[] s_restrictions =
    [
        (Nginx + "whitelist-source-range", "192.0.2.0/24"),
        (Nginx + "denylist-source-range", "0.0.0.0/0,::/0"),
        (Nginx + "auth-type", "basic"),
        (Nginx + "auth-url", "http://$host/login"), // protected by itself, so it never succeeds
        (Nginx + "auth-tls-verify-client", "on"),
        ("traefik.ingress.kubernetes.io/router.middlewares", "default-login@kubernetescrd"),
    ];

    public IEnumerable<Fault> Faults =>
        [
            new(
                "restricted-ingress",
                "Ingresses ask for a password, a client certificate or an allow-list",
                RestrictAsync
            ),
            new("upload-paused", "a client pauses for 15 s in an upload through the ingress", PauseUploadAsync),
        ];

    private async Task RestrictAsync(Strike strike, CancellationToken stop)
    {
        var address = await ServeAsync(strike, NewIngress("open", Workload.Web, Port), stop);
        foreach (var (index, (annotation, value)) in s_restrictions.Index())
        {
            var ingress = NewIngress($"restricted-{index}", Workload.Web, Port);
            ingress.Metadata.Annotations = new() { [annotation] = value };
            var warned = await WarnsAsync(ingress, stop);
            await context.CreateAsync(strike, ingress, stop);
            var status = HttpStatusCode.NotFound;
            await context.AwaitAsync(
                "the ingress knows the route",
                async () =>
                {
                    status = await SituationPods.GetAsync(address, Port, HostOf(ingress), stop);
                    return status != HttpStatusCode.NotFound;
                },
                stop
            );
            var enforced =
                status is HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden
                || (annotation == Nginx + "auth-url" && status == HttpStatusCode.InternalServerError);
            var closed = status == HttpStatusCode.ServiceUnavailable && warned;
            var seen = $"{(int)status} {(warned ? "with" : "without")} a warning";
            strike.Checks.Require(
                enforced || closed,
                $"{annotation} is enforced, or gives 503 and a warning; got {seen}"
            );
            strike.Note($"{annotation}: {seen}");
        }
    }

    private async Task<bool> WarnsAsync(Ingress ingress, CancellationToken stop)
    {
        var manifest = Manifest.Of(ingress);
        var warned = false;
        await context.AwaitAsync(
            "the Ingress is accepted",
            async () =>
            {
                using var response = await context.Client.SendAsync(
                    HttpMethod.Post,
                    manifest.Collection + "?dryRun=All",
                    manifest.Json,
                    "application/json",
                    stop
                );
                warned = response.Headers.NonValidated.Contains("Warning");
                return response.IsSuccessStatusCode;
            },
            stop
        );
        return warned;
    }

    private async Task PauseUploadAsync(Strike strike, CancellationToken stop)
    {
        var pod = context.NewPod("upload", null, "chaos", "backend");
        await context.CreateAsync(strike, SituationPods.ServiceFor(pod, BackendServer.UploadPort), stop);
        await context.StartAsync(strike, pod, stop);
        var ingress = NewIngress("upload", pod.Metadata.Name!, BackendServer.UploadPort);
        var address = await ServeAsync(strike, ingress, stop);

        using var connection = new TcpClient();
        await connection.ConnectAsync(IPAddress.Parse(address), Port, stop);
        var stream = connection.GetStream();
        var start = $"PUT / HTTP/1.1\r\nHost: {HostOf(ingress)}\r\nContent-Length: 2\r\n\r\na";
        await stream.WriteAsync(Encoding.ASCII.GetBytes(start), stop);
        await Task.Delay(TimeSpan.FromSeconds(15), context.Time, stop);
        string? status = null;
        var error = await Attempt.OfAsync(async () =>
        {
            await stream.WriteAsync("b"u8.ToArray(), stop);
            using var reader = new StreamReader(stream);
            status = await reader.ReadLineAsync(stop);
        });
        stop.ThrowIfCancellationRequested();
        strike.Checks.Require(
            status == "HTTP/1.1 200 OK",
            $"the upload succeeds; got {status ?? error ?? "no response"}"
        );
    }

    /// <summary>Creates an Ingress and returns its address once it answers there.</summary>
    private async Task<string> ServeAsync(Strike strike, Ingress ingress, CancellationToken stop)
    {
        await context.CreateAsync(strike, ingress, stop);
        string? address = null;
        await context.AwaitAsync(
            "an unrestricted Ingress answers",
            async () =>
            {
                address = (await context.FindAsync(ingress, stop))?.Status?.LoadBalancer?.Ingress?.FirstOrDefault()?.Ip;
                return address is not null && await SituationPods.AnswersAsync(address, Port, HostOf(ingress), stop);
            },
            stop
        );
        return address!;
    }

    private Ingress NewIngress(string prefix, string service, int port)
    {
        var ingress = new Workload(context.Namespace, null).Ingress();
        ingress.Metadata.Name = context.NewName(prefix);
        var rule = ingress.Spec!.Rules![0];
        rule.Host = HostOf(ingress);
        rule.Http!.Paths![0].Backend = new()
        {
            Service = new()
            {
                Name = service,
                Port = new() { Number = port },
            },
        };
        return ingress;
    }

    private static string HostOf(Ingress ingress) => $"{ingress.Metadata.Name}.chaos.invalid";
}
