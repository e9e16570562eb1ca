using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Containers;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Probes;
using Trireme.TestKit;
using Trireme.TestKit.Cri;

namespace Trireme.Kubelet.Tests.Probes;

public sealed class ProberTests : IDisposable
{
    private readonly FakeTimeProvider _time = new(Pods.Noon);
    private readonly HttpActions _http = new();
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly FakeCri _cri;
    private readonly Prober _prober;

    public ProberTests()
    {
        _cri = new FakeCri(_time);
        _prober = new Prober(_cri, _http, _time);
        _listener.Start();
    }

    private int Port => ((IPEndPoint)_listener.LocalEndpoint).Port;

    public void Dispose()
    {
        _listener.Dispose();
        _http.Dispose();
    }

    [Fact]
    public async Task A_grpc_server_that_does_not_answer_is_a_failure_after_the_timeout()
    {
        var probing = ProbeAsync(new Probe { Grpc = new GRPCAction { Port = Port }, TimeoutSeconds = 3 });

        await Eventually.HoldsAsync(
            () =>
            {
                _time.Advance(TimeSpan.FromSeconds(1));
                return probing.IsCompleted;
            },
            "the probe gives up");
        Assert.Equal(new ProbeAttempt(false, "probe timed out after 3s") { IsTimeout = true }, await probing);
    }

    [Theory]
    [InlineData("302 Found\r\nLocation: /healthz", "500 Sick", false)]
    [InlineData("302 Found\r\nLocation: http://ELSEWHERE/", null, true)]
    public async Task A_redirection_is_followed_on_the_same_host_and_elsewhere_a_success_with_a_warning(string first, string? second, bool isWell)
    {
        using var elsewhere = new TcpListener(IPAddress.Parse("127.0.0.2"), 0);
        elsewhere.Start();
        first = first.Replace("ELSEWHERE", $"{elsewhere.LocalEndpoint}", StringComparison.Ordinal);
        var probing = ProbeAsync(new Probe { HttpGet = new HTTPGetAction { Path = "/", Port = Port } });
        foreach (var answer in new[] { first, second }.OfType<string>())
        {
            using var deadline = Eventually.Deadline();
            using var client = await _listener.AcceptSocketAsync(deadline.Token);
            await client.ReceiveAsync(new byte[4096], deadline.Token);
            await client.SendAsync(System.Text.Encoding.ASCII.GetBytes($"HTTP/1.1 {answer}\r\nContent-Length: 0\r\n\r\n"), deadline.Token);
        }

        var attempt = await probing;
        Assert.Equal((isWell, isWell), (attempt.Success, attempt.Warning is not null));
        Assert.False(elsewhere.Pending());
    }

    [Theory]
    [InlineData(null, "/healthz?full=1#x", "http://10.201.1.5:8080/healthz?full=1")]
    [InlineData(null, "@169.254.7.7/", "http://10.201.1.5:8080/@169.254.7.7/")]
    [InlineData("fd00::5", "a b", "http://[fd00::5]:8080/a%20b")]
    [InlineData("x@169.254.7.7", "/", null)]
    [InlineData("169.254.7.7/latest?", "/", null)]
    public void A_probes_parts_stay_what_they_are(string? host, string path, string? url)
    {
        Uri Url() => HttpActions.UrlOf(new HTTPGetAction { Host = host, Path = path, Port = 8080 }, Pods.Container("a"), "10.201.1.5");

        if (url is null)
        {
            Assert.Throws<UriFormatException>(Url);
        }
        else
        {
            Assert.Equal(url, Url().AbsoluteUri);
        }
    }

    [Fact]
    public async Task A_header_that_belongs_to_a_body_is_sent_all_the_same()
    {
        var get = new HTTPGetAction
        {
            Port = Port,
            HttpHeaders = [new HTTPHeader { Name = "Content-Type", Value = "application/json" }, new HTTPHeader { Name = "accept", Value = "text/plain" }],
        };
        var probing = ProbeAsync(new Probe { HttpGet = get });
        var request = await AnswerAsync();

        Assert.True((await probing).Success);
        Assert.Contains("Content-Type: application/json", request);
        Assert.Contains("Accept: text/plain", request);
        Assert.DoesNotContain(request, line => line.Contains("*/*", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_header_that_cannot_be_sent_fails_a_probe_and_a_hook()
    {
        var get = new HTTPGetAction { Port = Port, HttpHeaders = [new HTTPHeader { Name = "Host", Value = "no host" }] };

        Assert.False((await ProbeAsync(new Probe { HttpGet = get })).Success);
        Assert.NotNull(await new LifecycleHooks(_cri, _http, _time).RunAsync(
            new LifecycleHandler { HttpGet = get }, Pods.Container("a"), "a-0", "127.0.0.1", TestContext.Current.CancellationToken));
    }

    [Fact]
    public async Task A_hook_of_a_kind_that_only_probes_have_fails() =>
        Assert.NotNull(await new LifecycleHooks(_cri, _http, _time).RunAsync(
            new LifecycleHandler { TcpSocket = new TCPSocketAction { Port = Port } }, Pods.Container("a"), "a-0", "127.0.0.1", TestContext.Current.CancellationToken));

    [Fact]
    public async Task An_exec_probe_says_nothing_while_the_runtime_is_down()
    {
        var probe = new Probe { Exec = new ExecAction { Command = ["ok"] } };
        var sandbox = await _cri.RunPodSandboxAsync(Sandbox(), "", TestContext.Current.CancellationToken);
        var id = await _cri.CreateContainerAsync(
            sandbox, new Cri.V1.ContainerConfig { Metadata = new() { Name = "a" }, Image = new() }, Sandbox(), TestContext.Current.CancellationToken);
        _cri.OnExec = (_, _) => throw new CriException(StatusCode.DeadlineExceeded, "command took too long");
        Assert.False((await ProbeAsync(probe, id)).IsUnknown);

        _cri.IsDown = true;

        Assert.True((await ProbeAsync(probe, id)).IsUnknown);

        static Cri.V1.PodSandboxConfig Sandbox() => new() { Metadata = new() { Name = "web", Namespace = "default" }, Linux = new() { SecurityContext = new() } };
    }

    [Fact]
    public async Task A_probe_that_is_stopped_has_no_outcome()
    {
        using var stop = new CancellationTokenSource();
        var probing = _prober.ProbeAsync(new Probe { Grpc = new GRPCAction { Port = Port } }, Target("a-0"), stop.Token);

        await stop.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => probing);
    }

    private static ProbeTarget Target(string id) => new(Pods.Make("a"), Pods.Container("a"), id, "127.0.0.1");

    private Task<ProbeAttempt> ProbeAsync(Probe probe, string id = "a-0") => _prober.ProbeAsync(probe, Target(id), TestContext.Current.CancellationToken);

    /// <summary>Reads one request, answers it, and returns its lines.</summary>
    private async Task<List<string>> AnswerAsync()
    {
        using var deadline = Eventually.Deadline();
        using var client = await _listener.AcceptTcpClientAsync(deadline.Token);
        using var reader = new StreamReader(client.GetStream());
        var lines = new List<string>();
        while (await reader.ReadLineAsync(deadline.Token) is { Length: > 0 } line)
        {
            lines.Add(line);
        }

        await client.GetStream().WriteAsync("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"u8.ToArray(), deadline.Token);
        return lines;
    }
}
