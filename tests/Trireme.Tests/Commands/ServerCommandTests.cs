using System.Diagnostics;
using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Client;
using Trireme.Client.Configuration;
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
