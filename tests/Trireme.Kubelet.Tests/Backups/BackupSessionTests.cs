using System.IO.Pipelines;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client.Events;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Backups;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Cri.V1;
using Trireme.TestKit;
using Trireme.TestKit.Cri;

namespace Trireme.Kubelet.Tests.Backups;

/// <summary>Several backups use the hooks and the freezer of one node, through its endpoints.</summary>
public sealed class BackupSessionTests : IEventRecorder, IAsyncLifetime
{
    private const string Released = "";

    private static readonly string s_first = Session(1);
    private static readonly string s_second = Session(2);

    private readonly TempDirectory _directory = new();
    private readonly FakeTimeProvider _time = new();
    private readonly Dictionary<string, Pod> _pods = [];
    private readonly FakeCri _cri;
    private readonly CheckpointStore _store;
    private Quiescer _quiescer;

    public BackupSessionTests()
    {
        (_cri, _store) = (new(_time), new(_directory["notes"]));
        _quiescer = StartKubelet();
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    /// <summary>Such as "a pre".</summary>
    private List<string> Hooks =>
        [.. _cri.Calls.Where(call => call.StartsWith("ExecSync ", StringComparison.Ordinal)).Select(call => call[9..])];

    public async ValueTask InitializeAsync()
    {
        await AddPodAsync("a");
        await AddPodAsync("b");
    }

    public async ValueTask DisposeAsync()
    {
        await _quiescer.DisposeAsync();
        _directory.Dispose();
    }

    void IEventRecorder.Event(
        IKubernetesObject regarding,
        string type,
        string reason,
        string message,
        string? fieldPath
    ) { }

    [Theory]
    [InlineData("session=recovery")]
    [InlineData("session=")]
    [InlineData("session=zzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzz")]
    public async Task An_invalid_session_is_refused(string session) =>
        Assert.Equal(400, (await AskAsync("thaw", session)).Status);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_session_ends_only_its_own_hooks_and_freeze(bool isOtherReleased)
    {
        var other = isOtherReleased ? Released : s_second;
        var first = await HoldAsync(s_first, "a");
        await FreezeAsync(s_first, "a");

        var second = await HoldAsync(other, "b");
        await FreezeAsync(other, "b");
        Assert.Equal((200, "held"), await AskAsync("thaw", other));
        await ResumeAsync(other, second);

        Assert.Equal(["a pre", "b pre", "b post"], Hooks);
        Assert.Equal((true, false), (IsFrozen("a"), IsFrozen("b")));
        Assert.Equal((200, "held"), await AskAsync("thaw", s_first));
        await ResumeAsync(s_first, first);
        Assert.Equal("a post", Hooks[^1]);
        Assert.Empty(_store.ListBelow("backup-hooks"));
        Assert.Null(_store.Load("frozen-pods"));
    }

    [Fact]
    public async Task Two_sessions_run_the_hooks_of_one_pod_in_turn()
    {
        var first = await HoldAsync(s_first, "a");

        var second = Send("hooks", $"{s_second}&pod=a");
        Assert.Equal(["a pre"], Hooks);
        await ResumeAsync(s_first, first);
        Assert.Equal("", await second.ReadLineAsync());
        await ResumeAsync(s_second, second);

        Assert.Equal(["a pre", "a post", "a pre", "a post"], Hooks);
    }

    [Fact]
    public async Task A_session_that_does_not_get_a_pod_reports_it_and_leaves_the_pod_alone()
    {
        await HoldAsync(s_first, "a");

        var second = Send("hooks", $"{s_second}&pod=a");
        _time.Advance(Quiescer.HookPatience);
        Assert.Equal("the backup hooks did not run: another backup is using the pod a", await second.ReadLineAsync());
        var freeze = AskAsync("freeze", $"{s_second}&pod=a&milliseconds=3000");
        _time.Advance(Quiescer.FreezePatience);
        Assert.Equal((500, "another backup is using the pod a"), await freeze);
        Assert.Equal((200, "expired"), await AskAsync("thaw", s_second));
        await ResumeAsync(s_second, second);

        Assert.Equal(["a pre"], Hooks);
        Assert.False(IsFrozen("a"));
    }

    [Fact]
    public async Task A_freeze_that_expired_is_not_held_although_another_session_has_frozen_the_pod()
    {
        await FreezeAsync(s_first, "a");
        var second = FreezeAsync(s_second, "a");

        _time.Advance(TimeSpan.FromSeconds(3));
        await second;

        Assert.Equal((200, "expired"), await AskAsync("thaw", s_first));
        Assert.True(IsFrozen("a"));
        Assert.Equal((200, "held"), await AskAsync("thaw", s_second));
    }

    [Fact]
    public async Task A_released_server_takes_over_from_one_that_lost_power()
    {
        var lost = await HoldAsync(Released, "a");

        var next = await HoldAsync(Released, "a");

        Assert.Contains("ran early", await lost.ReadLineAsync(), StringComparison.Ordinal);
        Assert.Equal(["a pre", "a post", "a pre"], Hooks);
        await ResumeAsync(Released, next);
    }

    [Fact]
    public async Task A_broken_request_thaws_its_pods_and_runs_their_post_hooks()
    {
        using var broken = new CancellationTokenSource();
        await Send("hooks", $"{s_first}&pod=a", broken).ReadLineAsync();
        await FreezeAsync(s_first, "a");

        await broken.CancelAsync();

        await HoldAsync(s_second, "a");
        Assert.Equal(["a pre", "a post", "a pre"], Hooks);
        Assert.False(IsFrozen("a"));
    }

    [Fact]
    public async Task The_next_kubelet_settles_all_sessions_before_a_new_one_gets_their_pods()
    {
        foreach (var (session, pod) in new[] { (s_first, "a"), (s_second, "b") })
        {
            await HoldAsync(session, pod);
            await FreezeAsync(session, pod);
        }

        _quiescer = StartKubelet();

        Assert.Equal((false, false), (IsFrozen("a"), IsFrozen("b")));
        var next = Send("hooks", $"{Session(3)}&pod=a");
        await _quiescer.RecoverAsync(Token);
        Assert.Equal("", await next.ReadLineAsync());
        Assert.Equal(["a pre", "a post", "a pre"], Hooks.Where(hook => hook[0] == 'a'));
        Assert.Contains("b post", Hooks);
    }

    [Fact]
    public async Task The_notes_of_release_0_4_0_are_settled()
    {
        await File.WriteAllTextAsync(_directory["a/cgroup.freeze"], "1", Token);
        _store.Save("frozen-pods", "/b\n/a"u8);
        _store.Save(
            "backup-hooks/a",
            """
            {"metadata":{"name":"a","uid":"a","annotations":{"post.hook.backup.velero.io/command":"post"}},
             "spec":{"containers":[{"name":"a"}]}}
            """u8
        );

        _quiescer = StartKubelet();
        await _quiescer.RecoverAsync(Token);

        Assert.False(IsFrozen("a"));
        Assert.Equal(["a post"], Hooks);
    }

    [Fact]
    public async Task The_number_of_sessions_is_bounded_and_an_ended_one_makes_room()
    {
        for (var i = 0; i < SessionSlots.Limit; i++)
        {
            await FreezeAsync(Session(100 + i), "none");
        }

        Assert.Equal(429, (await AskAsync("hooks", $"{s_first}&pod=a")).Status);
        Assert.Equal(429, (await AskAsync("freeze", $"{s_first}&pod=a")).Status);

        _time.Advance(TimeSpan.FromSeconds(3));
        await HoldAsync(s_first, "a");
    }

    [Fact]
    public async Task A_long_timeout_is_cut_and_the_failure_says_so()
    {
        _pods["a"].Metadata.Annotations!["pre.hook.backup.velero.io/timeout"] = "2h";
        _cri.OnExec = (_, _) => throw new CriException(StatusCode.DeadlineExceeded, "timeout exceeded");

        var problem = await Send("hooks", $"{s_first}&pod=a").ReadLineAsync();

        Assert.Equal(TimeSpan.FromMinutes(10), BackupHook.Of(_pods["a"], BackupHook.Pre)!.Timeout);
        Assert.EndsWith("its timeout was cut to the limit of 10 minutes", problem, StringComparison.Ordinal);
    }

    private static string Session(int number) => $"session={number:x32}";

    private Quiescer StartKubelet()
    {
        var freezer = new PodFreezer(new(_directory.Path, IsUnified: true, ""), _store, _time);
        return new(_pods.GetValueOrDefault, pod => $"/{pod.Name()}", _cri, freezer, new(_cri, _store, this), _time);
    }

    private async Task AddPodAsync(string name)
    {
        _pods[name] = new()
        {
            Metadata = new()
            {
                Name = name,
                Uid = name,
                Annotations = new()
                {
                    ["pre.hook.backup.velero.io/command"] = "pre",
                    ["post.hook.backup.velero.io/command"] = "post",
                },
            },
            Spec = new() { Containers = [new() { Name = name }] },
        };
        Directory.CreateDirectory(_directory[name]);
        await File.WriteAllTextAsync(_directory[$"{name}/cgroup.events"], "frozen 1", Token);
        await File.WriteAllTextAsync(_directory[$"{name}/cgroup.freeze"], "0", Token);
        var sandbox = new PodSandboxConfig
        {
            Metadata = new() { Name = name },
            Labels = { [RuntimeLabels.PodUid] = name },
            Linux = new() { SecurityContext = new() },
        };
        var container = new ContainerConfig
        {
            Metadata = new() { Name = name },
            Labels = { [RuntimeLabels.PodUid] = name },
            Image = new(),
        };
        var sandboxId = await _cri.RunPodSandboxAsync(sandbox, "", Token);
        await _cri.StartContainerAsync(await _cri.CreateContainerAsync(sandboxId, container, sandbox, Token), Token);
    }

    private bool IsFrozen(string pod) => File.ReadAllText(_directory[$"{pod}/cgroup.freeze"]) == "1";

    private async Task<Call> HoldAsync(string session, string pod)
    {
        var call = Send("hooks", $"{session}&pod={pod}");
        Assert.Equal("", await call.ReadLineAsync());
        return call;
    }

    private async Task ResumeAsync(string session, Call hold)
    {
        await AskAsync("resume", session);
        Assert.Equal("", await hold.ReadLineAsync());
    }

    private async Task FreezeAsync(string session, string pod) =>
        Assert.Equal((200, null), await AskAsync("freeze", $"{session}&pod={pod}&milliseconds=3000"));

    private async Task<(int Status, string? Text)> AskAsync(string request, string query)
    {
        var call = Send(request, query);
        var text = await call.ReadLineAsync();
        return (call.Http.Response.StatusCode, text);
    }

    // The request runs until it first has to wait, so its deadline is set when this returns.
    private Call Send(string request, string query, CancellationTokenSource? connection = null)
    {
        var pipe = new Pipe();
        var http = new DefaultHttpContext
        {
            Request = { Method = "POST", QueryString = new($"?{query}") },
            Response = { Body = pipe.Writer.AsStream() },
            RequestAborted = connection?.Token ?? Token,
        };
        var copies = new VolumeCopies(
            new(_directory["volumes"], new(new() { NodeName = "a", EvictionThresholds = [] })),
            new(_directory.Path, ""),
            _time
        );
        _ = new BackupEndpoints(new(copies), _quiescer)
            .HandleAsync(http, [request])
            .ContinueWith(ended => pipe.Writer.Complete(ended.Exception), TaskScheduler.Default);
        return new(http, new(pipe.Reader.AsStream()));
    }

    private sealed record Call(HttpContext Http, StreamReader Answers)
    {
        public Task<string?> ReadLineAsync() =>
            Answers.ReadLineAsync(Token).AsTask().WaitAsync(Eventually.Limit, Token);
    }
}
