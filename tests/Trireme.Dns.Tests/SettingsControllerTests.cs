using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Component.Lifetime;
using Trireme.Dns.Plugins.Settings;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Dns.Tests;

public sealed class SettingsControllerTests : IAsyncDisposable
{
    private readonly TestApi _api = new();
    private readonly TempDirectory _disk = new();
    private readonly RecordControllerTests.Events _events = new();

    public ValueTask DisposeAsync()
    {
        _disk.Dispose();
        return _api.DisposeAsync();
    }

    [Fact]
    public async Task Settings_outlast_bad_input_and_a_restart_without_the_api_and_go_with_their_config_map()
    {
        await RunAsync(async dns =>
        {
            _api.Seed(Settings("log\nhosts { 192.0.2.9 nas.test }"));
            await Eventually.HoldsAsync(() => ResolvesAsync(dns), "the host is served");
            _api.Seed(Settings("hosts {"));
            await Eventually.HoldsAsync(() => _events.Told.Count == 2, "both changes are reported");
            Assert.Equal(
                ["DNSSettingsWarning:", "InvalidDNSSettings:"],
                _events.Told.Select(text => text.Split(' ')[1])
            );
            Assert.True(await ResolvesAsync(dns));
        });

        _api.Unreachable = true;
        await RunAsync(async dns =>
        {
            Assert.True(await ResolvesAsync(dns));
            _api.Unreachable = false;
            _api.Remove<ConfigMap>("kube-system", "coredns-custom");
            await Eventually.HoldsAsync(async () => !await ResolvesAsync(dns), "the host is gone");
        });
    }

    [Theory]
    [InlineData("")]
    [InlineData("[]")]
    [InlineData("null")]
    [InlineData("""{"data":{"a.override":null,"b.server":"{"}}""")]
    [InlineData("""{"data":{"a.over""")]
    public async Task A_damaged_file_does_not_stop_the_server(string content)
    {
        await File.WriteAllTextAsync(_disk["coredns-custom.json"], content, TestContext.Current.CancellationToken);
        _api.Seed(Settings("hosts { 192.0.2.9 nas.test }"));

        await RunAsync(dns => Eventually.HoldsAsync(() => ResolvesAsync(dns), "the host is served"));
    }

    [Theory]
    [InlineData(ClusterDefaults.TriremeImage, true)]
    [InlineData("coredns", false)]
    public async Task Invalid_settings_are_rejected_only_while_the_built_in_server_runs(string image, bool isRejected)
    {
        var token = TestContext.Current.CancellationToken;
        var labels = new Dictionary<string, string> { ["k8s-app"] = "kube-dns" };
        var template = new PodTemplateSpec
        {
            Metadata = new() { Labels = labels },
            Spec = new() { Containers = [new() { Name = "dns", Image = image }] },
        };
        _api.Seed(
            new Deployment
            {
                Metadata = new() { Namespace = "kube-system", Name = "coredns" },
                Spec = new()
                {
                    Selector = new() { MatchLabels = labels },
                    Template = template,
                },
            }
        );
        Assert.Single((await _api.ListAsync<Deployment>(null, null, token)).Items);

        var error = await Record.ExceptionAsync(() => _api.CreateAsync(Settings("acl"), token));
        Assert.Equal(isRejected, error is ApiException);
    }

    private static ConfigMap Settings(string text) =>
        new()
        {
            Metadata = new() { Namespace = "kube-system", Name = "coredns-custom" },
            Data = new() { ["a.override"] = text },
        };

    private static async ValueTask<bool> ResolvesAsync(DnsFixture dns) =>
        (await dns.AskAsync("nas.test")).Answers.Length > 0;

    private async Task RunAsync(Func<DnsFixture, Task> test)
    {
        using var stop = new CancellationTokenSource();
        var dns = new DnsFixture();
        var informers = new InformerFactory(_api, NullLoggerFactory.Instance, TimeProvider.System);
        var controller = new SettingsController(
            dns.Settings,
            informers,
            _events,
            _disk.Path,
            dns.Time,
            NullLogger.Instance
        );
        await Loops.RunTogetherAsync(stop.Token, informers.RunAsync, controller.RunAsync, async _ =>
        {
            await Eventually.HoldsAsync(() => controller.IsReady, "the settings are known");
            await test(dns);
            await stop.CancelAsync();
        });
    }
}
