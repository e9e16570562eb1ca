using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Authentication.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Objects;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Kubelet.Tests.Objects;

public sealed class PodObjectsTests : IAsyncDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly TestApi _api = new();

    public async ValueTask DisposeAsync()
    {
        await _api.DisposeAsync();
        _directory.Dispose();
    }

    [Fact]
    public async Task An_object_is_followed_and_its_pods_are_told()
    {
        Seed("1");
        await using var objects = Make();
        var told = new System.Collections.Concurrent.ConcurrentQueue<string>();
        objects.Changed = told.Enqueue;
        var pod = Pods.Make("a");

        Assert.Equal("1", (await objects.FindConfigMapAsync(pod, "settings", default))!.Data!["a"]);
        Seed("2");

        await Eventually.HoldsAsync(async () => (await objects.FindConfigMapAsync(pod, "settings", default))!.Data!["a"] == "2", "the new value is seen");
        Assert.Contains("uid-1", told);
        Assert.Null(await objects.FindConfigMapAsync(pod, "other", default));
    }

    [Fact]
    public async Task Another_process_without_the_api_has_the_object_as_it_was_last_seen()
    {
        Seed("1");
        await using (var before = Make())
        {
            await before.FindConfigMapAsync(Pods.Make("a"), "settings", default);
        }

        _api.Unreachable = true;
        await using var after = Make();

        Assert.Equal("1", (await after.FindConfigMapAsync(Pods.Make("a"), "settings", default))!.Data!["a"]);
        await Assert.ThrowsAsync<ApiUnavailableException>(() => after.FindConfigMapAsync(Pods.Make("a"), "never-seen", default));
        var file = Assert.Single(Directory.GetFiles(_directory.Path, "settings.json", SearchOption.AllDirectories));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(file));
        after.Release("uid-1");
        Assert.False(File.Exists(file));
    }

    [Fact]
    public async Task A_server_that_has_started_without_its_store_is_as_good_as_none()
    {
        Seed("1");
        await using (var before = Make())
        {
            await before.FindConfigMapAsync(Pods.Make("a"), "settings", default);
        }

        _api.Intercept = _ => ApiException.From(System.Net.HttpStatusCode.ServiceUnavailable, "the server is starting"u8);
        await using var after = Make();

        Assert.Equal("1", (await after.FindConfigMapAsync(Pods.Make("a"), "settings", default))!.Data!["a"]);
    }

    [Fact]
    public async Task A_checkpoint_that_cannot_be_read_keeps_no_pod_waiting()
    {
        using var deadline = Eventually.Deadline();
        var file = _directory["disk/objects/configmaps/default/settings.json"];
        Directory.CreateDirectory(Path.GetDirectoryName(file)!);
        File.CreateSymbolicLink(file, "/proc/self/mem"); // Nothing is mapped where it begins: reading that is an I/O error.
        _api.Unreachable = true;
        await using var objects = Make();
        var changed = new TaskCompletionSource();
        objects.Changed = _ => changed.TrySetResult();

        await Assert.ThrowsAsync<ApiUnavailableException>(() => objects.FindConfigMapAsync(Pods.Make("a"), "settings", deadline.Token));
        Seed("1");
        _api.Unreachable = false;
        await changed.Task.WaitAsync(deadline.Token);

        Assert.Equal("1", (await objects.FindConfigMapAsync(Pods.Make("a"), "settings", deadline.Token))!.Data!["a"]);
    }

    [Theory]
    [InlineData(3600, 2800, false)]
    [InlineData(3600, 2900, true)]
    [InlineData(86400 * 30, 86400 + 60, true)]
    public void A_token_is_renewed_at_four_fifths_of_its_life_or_after_a_day(int life, int age, bool renewed)
    {
        var time = new FakeTimeProvider(Pods.Noon);
        var tokens = new ServiceAccountTokens(_api, new CheckpointStore(_directory.Path), time, NullLogger<ServiceAccountTokens>.Instance);
        var token = new TokenRequest
        {
            Spec = new TokenRequestSpec { ExpirationSeconds = life },
            Status = new TokenRequestStatus { Token = "t", ExpirationTimestamp = Pods.Noon.AddSeconds(life - age) },
        };

        Assert.Equal(renewed, tokens.NeedsRefresh(token));
    }

    [Fact]
    public async Task Pods_are_woken_to_renew_their_tokens_when_another_key_signs()
    {
        var time = new FakeTimeProvider(TimeProvider.System.GetUtcNow());
        var pod = Pods.Make("a");
        _api.Seed(new ServiceAccount { Metadata = new() { Name = "default", Namespace = "default" } });
        _api.Seed(pod);
        await using var objects = new PodObjects(
            _api, new InformerFactory(_api, NullLoggerFactory.Instance, time), new CheckpointStore(_directory["disk"]), new CheckpointStore(_directory["memory"]), time, NullLoggerFactory.Instance)
        {
            TokenKeyFile = _directory["sa.pub"],
        };
        var told = new System.Collections.Concurrent.ConcurrentQueue<string>();
        objects.Changed = told.Enqueue;
        using var stop = new CancellationTokenSource();
        var following = objects.FollowTokenKeyAsync(stop.Token);
        var first = await objects.GetTokenAsync(pod, null, 3600, stop.Token);
        Assert.Equal(first, await objects.GetTokenAsync(pod, null, 3600, stop.Token));

        using var key = System.Security.Cryptography.ECDsa.Create();
        await File.WriteAllTextAsync(_directory["sa.pub"], key.ExportSubjectPublicKeyInfoPem(), stop.Token);
        await Eventually.HoldsAsync(
            () =>
            {
                time.Advance(TimeSpan.FromMilliseconds(200));
                return told.Count >= 2;
            },
            "the pod is woken, and again while it has no token of that key");

        Assert.NotEqual(first, await objects.GetTokenAsync(pod, null, 3600, stop.Token));
        await stop.CancelAsync();
        await Task.WhenAny(following);
    }

    [Fact]
    public async Task The_Secret_of_a_pod_that_went_while_no_kubelet_ran_does_not_stay()
    {
        var pod = Pods.Make("a");
        pod.Spec!.Containers![0].EnvFrom = [new() { SecretRef = new() { Name = "needed" } }];
        await using (var before = Make())
        {
            foreach (var name in (string[])["needed", "forgotten"])
            {
                _api.Seed(new Secret { Metadata = new() { Name = name, Namespace = "default" } });
                await before.FindSecretAsync(pod, name, default);
            }
        }

        await using var after = Make();
        after.Sweep([pod]);

        Assert.Equal(["needed.json"], Directory.GetFiles(_directory["memory"], "*", SearchOption.AllDirectories).Select(Path.GetFileName));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Nothing_stays_of_the_ConfigMaps_of_a_namespace_that_has_left_the_node(bool whileKubeletIsDown)
    {
        var (staying, gone) = (Pods.Make("a"), Pods.Make("b"));
        staying.Spec!.Volumes = [new() { Name = "v", Projected = new() { Sources = [new() { ConfigMap = new() { Name = "settings" } }] } }];
        (gone.Metadata.Namespace, gone.Metadata.Uid) = ("preview", "uid-2");
        Seed("1");
        _api.Seed(new ConfigMap { Metadata = new() { Name = "settings", Namespace = "preview" } });
        await using (var before = Make())
        {
            await before.FindConfigMapAsync(staying, "settings", default);
            await before.FindConfigMapAsync(gone, "settings", default);
            if (!whileKubeletIsDown)
            {
                before.Release(gone.Metadata.Uid!);
            }
        }

        if (whileKubeletIsDown)
        {
            await using var after = Make();
            after.Sweep([staying]);
        }

        var left = Directory.GetFileSystemEntries(Path.Combine(_directory["disk"], "objects", "configmaps"), "*", SearchOption.AllDirectories);
        Assert.Equal(["default", "settings.json"], left.Select(Path.GetFileName));
    }

    private void Seed(string value) =>
        _api.Seed(new ConfigMap { Metadata = new() { Name = "settings", Namespace = "default" }, Data = new() { ["a"] = value } });

    private PodObjects Make() => new(
        _api, new InformerFactory(_api, NullLoggerFactory.Instance, TimeProvider.System), new CheckpointStore(_directory["disk"]),
        new CheckpointStore(_directory["memory"]), TimeProvider.System, NullLoggerFactory.Instance);
}
