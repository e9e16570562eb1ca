using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Access;
using Trireme.Cluster.Diagnostics;
using Trireme.Component.Lifetime;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Diagnostics;

public sealed class DiagnosticsServerTests
{
    private static readonly KnownMachine s_machine = new("one", "127.0.0.1");

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(MachineRole.Worker)]
    [InlineData(MachineRole.Witness)]
    public async Task A_server_reads_logs_without_the_API(MachineRole role)
    {
        await using var machine = new ServedMachine(ServedMachine.Server with { Role = role });
        File.WriteAllText(machine.Data.LogOf("etcd"), "first\nsecond\n");
        File.WriteAllText(Path.Combine(machine.Data.Root, "outside.log"), "not a log\n");
        using var client = await machine.ServeAsync();

        var entries = await client
            .ReadLogsAsync(s_machine, new(["etcd", "../outside"], Tail: 1), Stop)
            .ToListAsync(Stop);

        Assert.Equal(["second", null], entries.Select(entry => entry?.Line));
    }

    [Theory]
    [InlineData("kubelet-client", "/logs", "403")]
    [InlineData("kubelet-client", "/metrics/etcd", "403")]
    [InlineData("scheduler", "/report", "403")]
    [InlineData("scheduler", "/settings", "403")]
    [InlineData("scheduler", "/metrics/unknown", "404")]
    [InlineData("etcd/healthcheck-client", "/alerts", "401")]
    [InlineData("etcd/healthcheck-client", "/metrics/etcd", "401")]
    public async Task Other_clients_get_at_most_metrics(string certificate, string path, string status)
    {
        await using var api = new TestApi { Allows = question => question.User.Name == "system:kube-scheduler" };
        await using var machine = new ServedMachine(ServedMachine.Server);
        File.Copy(machine.Pki.PathOf(certificate + ".crt"), machine.Pki.PathOf("supervisor.crt"), overwrite: true);
        File.Copy(machine.Pki.PathOf(certificate + ".key"), machine.Pki.PathOf("supervisor.key"), overwrite: true);
        using var client = await machine.ServeAsync(new ScrapeAccess(api, "one", machine.Time));

        var error = await Assert.ThrowsAsync<IOException>(() =>
            client.ReadAsync(s_machine.Address, path, null, Eventually.Limit, Stop)
        );

        Assert.EndsWith($"HTTP {status}", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Targets_follow_each_machines_role()
    {
        await using var machine = new ServedMachine(ServedMachine.Server);
        KnownMachine.Save(
            machine.Data,
            [new("server", "192.0.2.1", true, true), new("worker", "2001:db8::2", true), new("witness", "192.0.2.3")]
        );
        using var client = await machine.ServeAsync();

        var json = await client.ReadAsync(s_machine.Address, "/metrics/targets", null, Eventually.Limit, Stop);

        var jobs = ApiNode
            .Parse(json)
            .AsArray()!
            .ToLookup(group => group.Find("labels", "job")!.AsString(), group => group["targets"]![0]!.AsString());
        Assert.Equal(["192.0.2.1:7446"], jobs["etcd"]);
        Assert.Equal(["192.0.2.1:7446", "[2001:db8::2]:7446"], jobs["supervisor"]);
    }

    [Fact]
    public async Task The_metrics_of_DNS_pods_are_relayed()
    {
        var builder = Listening.CreateBuilder(NullLoggerFactory.Instance, TimeProvider.System);
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        await using var dns = builder.Build();
        dns.Run(http => http.Response.WriteAsync("queries 3\n", http.RequestAborted));
        await dns.StartAsync(Stop);
        var port = new ContainerPort { Name = "metrics", ContainerPortValue = new Uri(dns.Urls.First()).Port };
        var pod = new Pod
        {
            Metadata = new() { Name = "dns-1" },
            Spec = new() { Containers = [new() { Name = "dns", Ports = [port] }] },
            Status = new() { PodIP = "127.0.0.1" },
        };
        var time = new FakeTimeProvider();
        using var machines = new MachineClient(new("/unused"), time);
        using var relay = new MetricsRelay(_ => null, () => [], machines, time)
        {
            DnsPods = _ => Task.FromResult<IReadOnlyList<Pod>>([pod]),
        };

        Assert.Equal("queries{pod=\"dns-1\"} 3\n", await relay.ReadAsync("dns", Stop));
    }

    [Fact]
    public async Task Only_an_accepted_scraper_outlasts_an_API_outage_and_only_for_a_while()
    {
        await using var api = new TestApi();
        var time = new FakeTimeProvider();
        var access = new ScrapeAccess(api, "one", time);
        Assert.Equal(HttpStatusCode.OK, await CheckAsync("prometheus"));
        Assert.Equal(HttpStatusCode.OK, await CheckAsync("revoked"));
        time.Advance(TimeSpan.FromMinutes(10));
        api.Allows = _ => false;
        Assert.Equal(HttpStatusCode.Forbidden, await CheckAsync("revoked"));

        api.Intercept = _ => new Client.ApiUnavailableException("down");
        time.Advance(TimeSpan.FromMinutes(10));
        Assert.Equal(HttpStatusCode.OK, await CheckAsync("prometheus"));
        Assert.Equal(HttpStatusCode.ServiceUnavailable, await CheckAsync("revoked"));
        time.Advance(ScrapeAccess.OutageGrace);
        Assert.Equal(HttpStatusCode.ServiceUnavailable, await CheckAsync("prometheus"));

        Task<HttpStatusCode> CheckAsync(string user) => access.CheckAsync(new Caller(user, []), "", Stop);
    }

    [Fact]
    public void Relayed_samples_get_labels() =>
        Assert.Equal(
            "a{n=\"w\"} 1\nb{n=\"w\",x=\"{ }\"} 2\n",
            MetricsRelay.AddLabels("# TYPE a gauge\na 1\n\nb{x=\"{ }\"} 2\n", "n=\"w\"")
        );
}
