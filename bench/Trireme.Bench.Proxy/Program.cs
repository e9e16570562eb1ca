// The proxy against the real kernel, as root: unshare --net Trireme.Bench.Proxy [SERVICES]
// Times are those of its own metric: a whole sync, nft and the disk included.
using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Net;
using System.Threading.Channels;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Bench.Proxy;
using Trireme.Proxy;

const int Changes = 41;
if (File.ReadAllLines("/proc/self/net/route").Length > 1)
{
    Console.Error.WriteLine("This changes the rules of its network: give it one of its own, with 'unshare --net'");
    return 2;
}

var count = args is [var given] ? int.Parse(given) : 5000;
var copies = new Copies();
for (var i = 0; i < count; i++)
{
    copies.Put(new Service
    {
        Metadata = new() { Namespace = "default", Name = $"s{i}" },
        Spec = new() { ClusterIP = $"10.96.{1 + (i / 250)}.{1 + (i % 250)}", Ports = [new() { Port = 80, Protocol = "TCP" }] },
    });
    copies.Put(Slice(i, (3 * i) + 2));
}

var syncs = Channel.CreateUnbounded<double>();
using var listener = new MeterListener { InstrumentPublished = (instrument, self) => self.EnableMeasurementEvents(instrument) };
listener.SetMeasurementEventCallback<double>((instrument, seconds, _, _) => _ = instrument.Name.StartsWith("kubeproxy_sync") && syncs.Writer.TryWrite(seconds * 1000));
listener.Start();

var state = Directory.CreateTempSubdirectory();
var options = new ProxyOptions { NodeName = "n1", ClusterCidr = IPNetwork.Parse("10.201.0.0/16"), StateFolder = state.FullName, MinSyncPeriod = TimeSpan.Zero };
var proxier = new Proxier(options, copies, new HostTools(NullLogger<HostTools>.Instance), copies, TimeProvider.System, NullLogger<Proxier>.Instance);
using var stop = new CancellationTokenSource();
var running = proxier.RunAsync(stop.Token);
Console.WriteLine($"{count} services of three endpoints, first load: {await NextAsync():0} ms");

var (times, own) = (new List<double>(), new List<double>());
for (var i = 0; i < Changes; i++)
{
    // A check of the proxy's own may have come in between.
    while (syncs.Reader.TryRead(out _))
    {
    }

    var used = Environment.CpuUsage.TotalTime;
    copies.Put(Slice(i * 97 % count, (3 * count) + i));
    times.Add(await NextAsync());
    own.Add((Environment.CpuUsage.TotalTime - used).TotalMilliseconds);
}

Console.WriteLine($"one endpoint changes, median of {Changes}: {times.Order().ElementAt(Changes / 2):0} ms, the proxy's own processor time {own.Order().ElementAt(Changes / 2):0} ms");
await stop.CancelAsync();
await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
state.Delete(recursive: true);

// What was measured must have happened.
using var check = Process.Start(new ProcessStartInfo("nft", ["list", "set", "ip", "trireme-proxy", "hairpin"]) { RedirectStandardOutput = true })!;
return check.StandardOutput.ReadToEnd().Contains(Pod((3 * count) + Changes - 1) + " ") ? 0 : throw new InvalidOperationException("The kernel does not have the last change");

async Task<double> NextAsync()
{
    var next = syncs.Reader.ReadAsync().AsTask();
    await await Task.WhenAny(next, running);
    return await next;
}

static string Pod(int number) => $"10.201.{number / 250}.{1 + (number % 250)}";

static EndpointSlice Slice(int service, int third) => new()
{
    AddressType = "IPv4",
    Metadata = new() { Namespace = "default", Name = $"s{service}", Labels = new() { ["kubernetes.io/service-name"] = $"s{service}" } },
    Ports = [new() { Port = 8080, Protocol = "TCP" }],
    Endpoints = [.. new[] { 3 * service, (3 * service) + 1, third }.Select(n => new Endpoint { Addresses = [Pod(n)] })],
};
