using Trireme.Api.Models.Core.V1;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Workers;

public sealed class TerminatingTokenTests
{
    // https://github.com/kubernetes/kubernetes/issues/116481
    [Fact]
    public async Task A_token_is_renewed_during_a_long_grace_period()
    {
        await using var rig = new SyncerRig();
        var pod = Pods.Make("main");
        var source = new VolumeProjection { ServiceAccountToken = new() { Path = "token" } };
        pod.Spec!.Volumes =
        [
            new()
            {
                Name = "vault",
                Projected = new() { Sources = [source] },
            },
        ];
        pod.Spec.Containers![0].VolumeMounts = [new() { Name = "vault", MountPath = "/vault" }];
        pod.Spec.Containers[0].Lifecycle = new() { PreStop = new() { Sleep = new() { Seconds = 80_000 } } };
        await rig.SyncAsync(pod);
        await rig.SyncAsync(pod);
        var file = Path.Combine(rig.Paths.SecretVolumes(pod.Uid()), "vault", "token");
        Assert.Equal("token", await File.ReadAllTextAsync(file, TestContext.Current.CancellationToken));

        var stopping = rig.TerminateAsync(pod, grace: 86_400);
        rig.Token = "renewed";

        await AdvanceUntilAsync(TimeSpan.FromSeconds(10), () => File.ReadAllText(file) == "renewed");
        Assert.False(stopping.IsCompleted);
        await AdvanceUntilAsync(TimeSpan.FromDays(1), () => stopping.IsCompleted);
        await stopping;

        Task AdvanceUntilAsync(TimeSpan step, Func<bool> condition) =>
            Eventually.HoldsAsync(
                () =>
                {
                    rig.Time.Advance(step);
                    return condition();
                },
                "the token is renewed, and then the pod stops"
            );
    }
}
