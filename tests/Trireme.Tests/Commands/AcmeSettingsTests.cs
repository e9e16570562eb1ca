using System.Diagnostics;
using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Cluster;
using Trireme.Cluster.Balancing;
using Trireme.Primitives.Processes;
using Trireme.TestKit;

namespace Trireme.Tests.Commands;

/// <summary><c>trireme config set</c> for automatic HTTPS, with the real program, API server and lego.</summary>
public sealed class AcmeSettingsTests : IAsyncLifetime
{
    private readonly TempDirectory _folder = new();
    private readonly CancellationTokenSource _deadline = Eventually.Deadline();
    private Process? _server;
    private ApiClientOptions _admin = null!;

    private int Port => _admin.Servers[0].Port;

    public async ValueTask InitializeAsync()
    {
        string[] arguments = ["server", "--api-only", "--secure-port", "0", "--data-dir", _folder.Path];
        _server = Process.Start(
            new ProcessStartInfo(Cli.Binary, arguments) { RedirectStandardOutput = true, RedirectStandardError = true }
        )!;
        _server.BeginErrorReadLine();
        var greeting = await _server.StandardOutput.ReadLineAsync(_deadline.Token);
        Assert.StartsWith("Ready", greeting, StringComparison.Ordinal);
        _admin = Kubeconfig.Load(_folder["admin.conf"]).ToOptions();
    }

    public async ValueTask DisposeAsync()
    {
        if (_server is not null)
        {
            _server.Kill();
            await _server.WaitForExitAsync();
            _server.Dispose();
        }

        _deadline.Dispose();
        _folder.Dispose();
    }

    [Fact]
    public async Task Config_set_tries_the_provider_with_the_new_credentials_and_the_flags_without_a_provider()
    {
        await BecomeMachineAsync();
        await File.WriteAllTextAsync(_folder["lego.env"], "EXEC_PATH=/bin/false\n", _deadline.Token);
        await File.WriteAllTextAsync(_folder["good"], "--key-type=rsa2048", _deadline.Token);
        await File.WriteAllTextAsync(_folder["bad"], "--key-typo=rsa2048", _deadline.Token);

        var withoutCredentials = await SetAsync("acmeDNS=exec");
        var withCredentials = await SetAsync("acmeDNS=exec", "--from-file", $"acmeEnvironment={_folder["lego.env"]}");
        var goodFlag = await SetAsync("--from-file", $"acmeArgs={_folder["good"]}");
        var badFlag = await SetAsync("--from-file", $"acmeArgs={_folder["bad"]}");

        Assert.False(withoutCredentials.Succeeded);
        Assert.Contains("missing: EXEC_PATH", withoutCredentials.Errors, StringComparison.Ordinal);
        Assert.True(withCredentials.Succeeded, withCredentials.Errors);
        Assert.True(goodFlag.Succeeded, goodFlag.Errors);
        Assert.False(badFlag.Succeeded);
        Assert.Contains("not defined: -key-typo", badFlag.Errors, StringComparison.Ordinal);
    }

    private async Task BecomeMachineAsync()
    {
        var directory = new MachineDirectory(_folder.Path);
        var config = new MachineConfig
        {
            Name = "server",
            Role = MachineRole.Server,
            AdvertiseAddress = IPAddress.Parse("192.0.2.1"),
        };
        MachineConfig.CreateOrUpdate(directory, _ => config);
        new KnownEndpoints().WithApiServers([new(IPAddress.Loopback, Port)], DateTimeOffset.UtcNow).Save(directory);
        using var client = ApiClient.Create(_admin, NullLoggerFactory.Instance, TimeProvider.System, "test");
        var shared = new ConfigMap
        {
            Metadata = new() { Namespace = "kube-system", Name = "trireme-config" },
            Data = new() { ["cluster"] = config.ToClusterYaml() },
        };
        await client.CreateAsync(shared, _deadline.Token);
    }

    private Task<ProcessResult> SetAsync(params string[] settings) =>
        Cli.Command([
                "config",
                "set",
                "acmeEmail=ops@example.org",
                .. settings,
                "--dry-run",
                "--data-dir",
                _folder.Path,
            ])
            .RunAsync(_deadline.Token);
}
