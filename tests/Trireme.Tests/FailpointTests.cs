using System.Diagnostics;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Client.Configuration;
using Trireme.Primitives;
using Trireme.TestKit;

namespace Trireme.Tests;

/// <summary>The program itself, started as a lab's machine starts it.</summary>
public sealed class FailpointTests : IDisposable
{
    private const string Namespace = "kube-public";
    private const int Killed = 128 + 9;

    private readonly TempDirectory _folder = new();
    private Process? _server;
    private ApiClient? _client;

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_server_dies_and_stands_still_on_the_right_side_of_a_commit_and_goes_by_the_labs_clock()
    {
        Switchboard.Create(_folder["board"]);
        using var board = Switchboard.Open(_folder["board"]);
        await StartAsync();

        board.Skew = new ClockSkew { Calendar = TimeSpan.FromDays(2) };
        board.Arm(Moment.BeforeCommit, Namespace, seconds: 1);
        var late = await CreateAsync("late", Stop);
        Assert.True(board.IsReached);
        Assert.True(late.Metadata.CreationTimestamp > TimeProvider.System.GetUtcNow().AddDays(1));
        board.Skew = default;

        board.Arm(Moment.AfterCommit, Namespace, seconds: 0);
        await UnansweredAsync("after", () => _server!.HasExited);
        Assert.Equal(Killed, _server!.ExitCode);

        await StartAsync();
        Assert.NotNull(await _client!.FindAsync<ConfigMap>(Namespace, "after", Stop));
        board.Arm(Moment.BeforeCommit, Namespace, byte.MaxValue);
        await UnansweredAsync("before", () => File.ReadAllText($"/proc/{_server.Id}/stat").Contains(") T ", StringComparison.Ordinal));

        await StartAsync();
        Assert.Null(await _client.FindAsync<ConfigMap>(Namespace, "before", Stop));
    }

    public void Dispose()
    {
        End();
        _folder.Dispose();
    }

    private async Task UnansweredAsync(string name, Func<bool> isHit)
    {
        using var giveUp = CancellationTokenSource.CreateLinkedTokenSource(Stop);
        var creating = CreateAsync(name, giveUp.Token);
        await Eventually.HoldsAsync(isHit, "the server is hit");
        await giveUp.CancelAsync();
        await Assert.ThrowsAnyAsync<Exception>(() => creating);
    }

    private Task<ConfigMap> CreateAsync(string name, CancellationToken stop) => _client!.CreateAsync(new ConfigMap { Metadata = new ObjectMeta { Namespace = Namespace, Name = name } }, stop);

    private async Task StartAsync()
    {
        End();
        _server = Process.Start(new ProcessStartInfo(Path.Combine(AppContext.BaseDirectory, "trireme"), ["server", "--api-only", "--secure-port", "0", "--data-dir", _folder["data"]])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            Environment = { [Switchboard.Variable] = _folder["board"] },
        })!;
        _server.BeginErrorReadLine();
        using var deadline = Eventually.Deadline();
        Assert.StartsWith("Ready", await _server.StandardOutput.ReadLineAsync(deadline.Token), StringComparison.Ordinal);
        _client = ApiClient.Create(Kubeconfig.Load(_folder["data/admin.conf"]), NullLoggerFactory.Instance, TimeProvider.System, "test");
    }

    private void End()
    {
        _client?.Dispose();
        _server?.Kill(entireProcessTree: true);
        _server?.WaitForExit();
        _server?.Dispose();
        (_server, _client) = (null, null);
    }
}
