using Trireme.Kubelet.Containers;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Cri.V1;
using Trireme.TestKit.Cri;

namespace Trireme.Kubelet.Tests.Containers;

/// <summary>After a boot with the clock behind, each new sandbox and container has an earlier date than the last.</summary>
public sealed class ClockBehindTests
{
    private const string Image = "localhost/app:1";

    private readonly FakeCri _cri = new(TimeProvider.System);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_highest_attempt_is_the_current_one()
    {
        await CreateAttemptsAsync();

        var status = await PodRuntimeStatus.ReadAsync(_cri, "uid", Token);

        Assert.Equal(3u, status.Sandbox!.Metadata.Attempt);
        Assert.Equal(3, status.Active("app")!.RestartCount);
        Assert.Equal(2, status.Previous(status.Latest("app")!)!.RestartCount);
    }

    [Fact]
    public async Task The_lowest_attempts_are_collected()
    {
        await CreateAttemptsAsync();

        var containers = ContainerGarbageCollector.Superfluous(
            await _cri.ListContainersAsync(null, Token),
            long.MaxValue
        );
        var sandboxes = ContainerGarbageCollector.Superfluous(
            await _cri.ListPodSandboxAsync(null, Token),
            [],
            long.MaxValue
        );

        Assert.Equal(0u, containers.Last().Metadata.Attempt);
        Assert.Equal([2u, 1u, 0u], sandboxes.Select(sandbox => sandbox.Metadata.Attempt));
    }

    private async Task CreateAttemptsAsync()
    {
        await _cri.PullImageAsync(Image, null, null, Token);
        foreach (var attempt in new uint[] { 3, 2, 1, 0 })
        {
            var sandboxConfig = new PodSandboxConfig
            {
                Metadata = new()
                {
                    Name = "pod",
                    Namespace = "default",
                    Uid = "uid",
                    Attempt = attempt,
                },
                Labels = { [RuntimeLabels.PodUid] = "uid" },
                Linux = new() { SecurityContext = new() { NamespaceOptions = new() } },
            };
            var config = new ContainerConfig
            {
                Metadata = new() { Name = "app", Attempt = attempt },
                Labels = { [RuntimeLabels.PodUid] = "uid" },
                Image = new() { Image = Image },
            };
            var sandbox = await _cri.RunPodSandboxAsync(sandboxConfig, "", Token);
            await _cri.StartContainerAsync(
                await _cri.CreateContainerAsync(sandbox, config, sandboxConfig, Token),
                Token
            );
            await _cri.StopPodSandboxAsync(sandbox, Token);
        }
    }
}
