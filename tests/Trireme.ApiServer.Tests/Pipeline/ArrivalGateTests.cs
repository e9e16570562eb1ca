using System.Collections.Concurrent;
using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.ApiServer.Pipeline;
using Trireme.Component.Certificates;
using Trireme.Storage.InMemory;
using Trireme.TestKit;

namespace Trireme.ApiServer.Tests.Pipeline;

public sealed class ArrivalGateTests
{
    private const int PerPass = 4;

    [Fact]
    public async Task A_flood_on_one_connection_starts_gradually_and_another_connection_overtakes_it()
    {
        await using var server = new SteppedServer();
        await server.StartAsync();
        using var flooder = server.CreateClient();
        using var leader = server.CreateClient();
        using var deadline = Eventually.Deadline();

        var flood = Enumerable.Range(0, 500).Select(_ => flooder.GetStringAsync("/flood", deadline.Token)).ToList();
        await server.AwaitArrivalsAsync(500);
        Assert.Equal(PerPass, server.Started.Count);

        var renewal = leader.GetStringAsync("/lease", deadline.Token);
        await server.AwaitArrivalsAsync(501);
        server.RunPass();
        await server.AwaitArrivalsAsync(501);
        Assert.Equal(2 * PerPass, server.Started.Count);
        Assert.Contains("/lease", server.Started);
        await renewal;

        server.RunRemainingPasses();
        await Task.WhenAll(flood);
        Assert.Equal(501, server.Started.Count);
    }

    [Fact]
    public async Task A_request_that_was_cancelled_while_it_waited_is_not_run()
    {
        await using var server = new SteppedServer();
        await server.StartAsync();
        using var client = server.CreateClient();
        using var deadline = Eventually.Deadline();
        await Task.WhenAll(Enumerable.Range(0, PerPass).Select(_ => client.GetStringAsync("/first", deadline.Token)));

        using var giveUp = new CancellationTokenSource();
        var cancelled = client.GetStringAsync("/cancelled", giveUp.Token);
        await server.AwaitArrivalsAsync(PerPass + 1);
        await giveUp.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);

        // The frames of a connection are read in order, so the reset has arrived once this request has.
        var last = client.GetStringAsync("/last", deadline.Token);
        await server.AwaitArrivalsAsync(PerPass + 2);
        server.RunPass();
        await last;
        await server.StopAsync();

        Assert.DoesNotContain("/cancelled", server.Started);
    }

    [Fact]
    public void A_quiet_server_starts_requests_at_once_and_rarely_queues_work()
    {
        var passes = new Queue<Action>();
        var gate = new ArrivalGate(PerPass, passes.Enqueue);

        for (var round = 0; round < 3; round++)
        {
            for (var request = 0; request < PerPass; request++)
            {
                Assert.Empty(passes);
                Assert.True(gate.EnterAsync("one").IsCompletedSuccessfully);
            }

            passes.Dequeue()();
        }
    }

    [Fact]
    public async Task The_thread_pool_works_off_a_backlog()
    {
        await using var store = new InMemoryStore();
        await using var harness = new HostHarness();
        using var admin = harness.Admin(await harness.StartAsync(store));
        using var deadline = Eventually.Deadline();

        var responses = await Task.WhenAll(
            Enumerable.Range(0, 500).Select(_ => admin.GetStringAsync("/livez", deadline.Token))
        );

        Assert.All(responses, response => Assert.Equal("ok", response));
    }

    /// <summary>The real listener, with passes of the thread pool that end only when the test says so.</summary>
    private sealed class SteppedServer : IAsyncDisposable
    {
        private readonly ConcurrentQueue<Action> _passes = new();
        private readonly HostHarness _files = new();
        private readonly KestrelListener _listener;
        private readonly string _certificateHash;
        private int _port;

        public SteppedServer()
        {
            using var serving = _files.WriteServing();
            _certificateHash = serving.GetCertHashString();
            var options = new ApiServerOptions
            {
                BindAddresses = [IPAddress.Loopback],
                SecurePort = 0,
                TlsCertificateFile = _files.PathOf("serving.crt"),
                TlsPrivateKeyFile = _files.PathOf("serving.key"),
            };
            var certificate = new CertificateFiles(
                options.TlsCertificateFile,
                options.TlsPrivateKeyFile,
                TimeProvider.System,
                NullLogger<CertificateFiles>.Instance
            );
            Gate = new ArrivalGate(PerPass, _passes.Enqueue);
            _listener = new KestrelListener(options, certificate, NullLoggerFactory.Instance, TimeProvider.System)
            {
                Arrivals = Gate,
            };
        }

        public ArrivalGate Gate { get; }

        /// <summary>The paths of the requests that reached the pipeline.</summary>
        public ConcurrentQueue<string> Started { get; } = new();

        public async Task StartAsync() =>
            _port = await _listener.StartAsync(
                http =>
                {
                    Started.Enqueue(http.Request.Path.ToString());
                    return Task.CompletedTask;
                },
                TestContext.Current.CancellationToken
            );

        /// <summary>A client with one HTTP/2 connection.</summary>
        public HttpClient CreateClient()
        {
            var handler = new SocketsHttpHandler { UseProxy = false };
            handler.SslOptions.RemoteCertificateValidationCallback = (_, certificate, _, _) =>
                certificate?.GetCertHashString() == _certificateHash;
            return new HttpClient(handler)
            {
                BaseAddress = new Uri($"https://127.0.0.1:{_port}"),
                DefaultRequestVersion = HttpVersion.Version20,
            };
        }

        public Task AwaitArrivalsAsync(int count) =>
            Eventually.HoldsAsync(() => Started.Count + Gate.Waiting == count, $"{count} requests have arrived");

        public void RunPass()
        {
            Assert.True(_passes.TryDequeue(out var pass));
            pass();
        }

        public void RunRemainingPasses()
        {
            while (_passes.TryDequeue(out var pass))
            {
                pass();
            }
        }

        /// <summary>Returns when every request has ended.</summary>
        public Task StopAsync() => _listener.StopAsync(TestContext.Current.CancellationToken);

        public async ValueTask DisposeAsync()
        {
            RunRemainingPasses();
            await _listener.DisposeAsync();
            await _files.DisposeAsync();
        }
    }
}
