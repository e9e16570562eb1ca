using System.Threading.Channels;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Kubelet.Cri.V1;
using Trireme.Kubelet.Pleg;
using Trireme.TestKit;
using Trireme.TestKit.Cri;

namespace Trireme.Kubelet.Tests.Pleg;

public sealed class GenericPlegTests
{
    [Fact]
    public async Task A_silent_event_stream_slows_relisting_until_it_ends()
    {
        using var stop = new CancellationTokenSource();
        var time = new FakeTimeProvider();
        var events = Channel.CreateUnbounded<ContainerEventResponse>();
        var cri = ObservedCri.Of(new FakeCri(time));
        cri.Answers["GetContainerEventsAsync"] = events.Reader.ReadAllAsync(stop.Token);
        var pleg = new GenericPleg(
            cri.Client,
            _ => { },
            TimeSpan.FromSeconds(1),
            time,
            NullLogger<GenericPleg>.Instance
        );
        var began = time.GetTimestamp();
        var running = pleg.RunAsync(stop.Token);

        await Eventually.HoldsAsync(
            () =>
            {
                time.Advance(TimeSpan.FromSeconds(1));
                return cri.CountOf("ListContainersAsync") >= 4;
            },
            "four relists"
        );
        Assert.True(time.GetElapsedTime(began) >= TimeSpan.FromSeconds(20));

        events.Writer.Complete();
        await Eventually.HoldsAsync(() => cri.CountOf("ListContainersAsync") >= 5, "it relists at once");
        await stop.CancelAsync();
        await running;
    }
}
