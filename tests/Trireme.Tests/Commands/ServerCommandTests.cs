using System.Diagnostics;
using System.Net;
using System.Text.Json;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Pods;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Cluster.Reporting;
using Trireme.Commands.Diagnostics;
using Trireme.TestKit;

namespace Trireme.Tests.Commands;

/// <summary>The program itself, as <c>trireme server</c>.</summary>
public sealed class ServerCommandTests : IDisposable
{
    private readonly TempDirectory _folder = new();
    private readonly CancellationTokenSource _deadline = Eventually.Deadline();
    private Process? _server;

    [Fact]
    public async Task An_emulated_version_is_told_and_later_kinds_are_not_served()
    {
        var server = Start("--emulated-version", "1.33");
        server.BeginErrorReadLine();
        Assert.StartsWith("Ready", await server.StandardOutput.ReadLineAsync(_deadline.Token), StringComparison.Ordinal);
        using var client = ApiClient.Create(Kubeconfig.Load(_folder["data/admin.conf"]), NullLoggerFactory.Instance, TimeProvider.System, "test");

        using var version = await client.SendAsync(HttpMethod.Get, "/version", null, "", _deadline.Token);
        using var later = await client.SendAsync(HttpMethod.Get, "/apis/resource.k8s.io/v1/deviceclasses", null, "", _deadline.Token);

        Assert.Contains("\"v1.33.", await version.Content.ReadAsStringAsync(_deadline.Token), StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.NotFound, later.StatusCode);
    }

    [Fact]
    public async Task A_version_that_is_not_emulated_is_refused_before_anything_is_written()
    {
        var server = Start("--emulated-version", "1.30");

        Assert.Contains("\"1.30\" is not one of 1.33", await server.StandardError.ReadToEndAsync(_deadline.Token), StringComparison.Ordinal);
        await server.WaitForExitAsync(_deadline.Token);
        Assert.Equal(2, server.ExitCode);
        Assert.False(Directory.Exists(_folder["data"]));
    }

    [Fact]
    public async Task Failover_settings_are_changed_and_shown()
    {
        var server = Start("--api-only");
        server.BeginErrorReadLine();
        var greeting = await server.StandardOutput.ReadLineAsync(_deadline.Token);
        Assert.StartsWith("Ready", greeting, StringComparison.Ordinal);

        Assert.Matches("Fast failover: on\nRebalancing: +on", await RunAsync("enable"));
        await RunAsync("disable", "--only", "rebalancing");

        var status = JsonElement.Parse(await RunAsync("status", "-o", "json"));
        Assert.True(status.GetProperty("fastFailover").GetBoolean());
        Assert.False(status.GetProperty("rebalancing").GetBoolean());

        Assert.Equal(["fastFailover", "rebalancing", "connectionDraining", "surgeDrains"], await OffAfterAsync("disable"));
        Assert.Equal(FailoverSwitch.All.Select(setting => setting.Field), await OffAfterAsync("disable", "--all"));
        Assert.Empty(await OffAfterAsync("enable", "--all"));

        async Task<IEnumerable<string>> OffAfterAsync(params string[] arguments)
        {
            await RunAsync(arguments);
            var fields = JsonElement.Parse(await RunAsync("status", "-o", "json")).EnumerateObject();
            return fields.Where(field => field.Value.ValueKind == JsonValueKind.False).Select(field => field.Name);
        }

        async Task<string> RunAsync(params string[] arguments)
        {
            var command = Cli.Command(["failover", .. arguments, "--kubeconfig", _folder["data/admin.conf"]]);
            var result = await command.RunAsync(TestContext.Current.CancellationToken);
            Assert.True(result.Succeeded, result.Errors);
            return result.Output;
        }
    }

    [Fact]
    public async Task Client_commands_work_against_a_healthy_server_which_then_stops_gracefully()
    {
        var server = Start("--api-only");
        server.BeginErrorReadLine();
        Assert.StartsWith("Ready", await server.StandardOutput.ReadLineAsync(_deadline.Token), StringComparison.Ordinal);
        var kubeconfig = _folder["data/admin.conf"];
        await File.WriteAllTextAsync(_folder["empty"], "", _deadline.Token);

        foreach (var target in new[] { $"--kubeconfig={kubeconfig}", $"--data-dir={_folder["data"]}" })
        {
            var status = await Cli.Command("status", target, "-o", "json").RunAsync(_deadline.Token);
            Assert.True(status.Succeeded, status.Errors);
            Assert.True(Assert.Single(JsonSerializer.Deserialize(status.Output, ClusterStatusJson.Default.ClusterStatus)!.ApiServers).Ready);
        }

        var token = Cli.Command("token", "create", "--data-dir", _folder["none"]);
        token.Environment["KUBECONFIG"] = $"{_folder["empty"]}:{kubeconfig}";
        Assert.Matches(@"^\w{6}\.\w{16}$", (await token.RunAsync(_deadline.Token)).Output);

        var stranger = new ApiClientOptions { Servers = Kubeconfig.Load(kubeconfig).ToOptions().Servers, RequestTimeout = TimeSpan.FromSeconds(1) };
        Assert.False(Assert.Single(await ApiServerProbe.RunAsync(stranger, _deadline.Token)).Ready);

        await Cli.SignalAsync(server, "TERM", _deadline.Token);
        await server.WaitForExitAsync(_deadline.Token);
        Assert.Equal(0, server.ExitCode);
    }

    [Fact]
    public async Task Why_prints_what_the_controllers_record_under_their_own_rights()
    {
        var stop = TestContext.Current.CancellationToken;
        var server = Start();
        server.BeginErrorReadLine();
        Assert.StartsWith("Ready", await server.StandardOutput.ReadLineAsync(_deadline.Token), StringComparison.Ordinal);
        var kubeconfig = _folder["data/admin.conf"];
        using var client = ApiClient.Create(Kubeconfig.Load(kubeconfig).ToOptions(), NullLoggerFactory.Instance, TimeProvider.System, "test");

        await client.CreateAsync(new Api.Models.Core.V1.Node { Metadata = new() { Name = "a" }, Spec = new() { Unschedulable = true } }, stop);

        await Eventually.HoldsAsync(
            async () => (await Cli.Command("why", "--kubeconfig", kubeconfig).RunAsync(stop)).Output.Contains("Node a: Cordoned", StringComparison.Ordinal),
            "the cordon is shown");
    }

    public void Dispose()
    {
        _server?.Kill(entireProcessTree: true);
        _server?.WaitForExit();
        _server?.Dispose();
        _deadline.Dispose();
        _folder.Dispose();
    }

    private Process Start(params string[] flags) => _server = Process.Start(
        new ProcessStartInfo(Path.Combine(AppContext.BaseDirectory, "trireme"), ["server", "--secure-port", "0", "--data-dir", _folder["data"], .. flags])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        })!;
}
