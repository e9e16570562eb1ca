using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Trireme.Chaos.Faults;
using Trireme.Cluster;
using Trireme.Cluster.Reporting;
using Trireme.TestKit;

namespace Trireme.Chaos.Tests;

public sealed class ServerFaultsTests : IDisposable
{
    private readonly TempDirectory _folder = new();
    private readonly Socket _listener = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly ConcurrentQueue<string> _requests = [];
    private readonly Dictionary<string, Fault> _faults;

    public ServerFaultsTests()
    {
        var directory = new MachineDirectory(_folder.Path);
        Directory.CreateDirectory(directory.Run);
        _listener.Bind(new UnixDomainSocketEndPoint(directory.SupervisorSocket));
        _listener.Listen();
        _ = SuperviseAsync();
        _faults = ServerFaults.Of(directory, new MachineConfig { Name = "here", AdvertiseAddress = IPAddress.Loopback, Components = ["etcd", "apiserver"] }).ToDictionary(f => f.Name);
    }

    public void Dispose()
    {
        _listener.Dispose();
        _folder.Dispose();
    }

    [Fact]
    public async Task A_real_server_has_only_faults_that_need_no_undoing_and_its_supervisor_does_them()
    {
        Assert.Equal(["apiserver-killed", "etcd-killed"], _faults.Values.Where(f => f is { Lasts: false, Widest: Spread.One, Machines: ["here"] }).Select(f => f.Name));
        Assert.Equal(2, _faults.Count);

        await InjectAsync("etcd-killed");

        Assert.Equal("""{"verb":"kill","component":"etcd"}""", _requests.Last());
    }

    [Fact]
    public async Task What_does_not_run_is_missed_and_nothing_is_killed()
    {
        await Assert.ThrowsAsync<FaultMissedException>(() => InjectAsync("apiserver-killed"));

        Assert.DoesNotContain(_requests, r => r.Contains("kill", StringComparison.Ordinal));
    }

    private Task InjectAsync(string fault) =>
        _faults[fault].InjectAsync(new Strike(["here"], new ClusterStatus(), new Random(1)), TestContext.Current.CancellationToken);

    private async Task SuperviseAsync()
    {
        while (true)
        {
            await using var stream = new NetworkStream(await _listener.AcceptAsync(), ownsSocket: true);
            using var reader = new StreamReader(stream);
            _requests.Enqueue((await reader.ReadLineAsync())!);
            await stream.WriteAsync("""{"components":[{"name":"etcd","state":"running","pid":7},{"name":"apiserver","state":"backoff"}]}"""u8.ToArray());
        }
    }
}
