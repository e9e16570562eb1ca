using System.Net;
using Microsoft.Extensions.Time.Testing;
using Trireme.Component.Reachability;
using Trireme.Ingress.Backends;
using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

public sealed class VerdictTests
{
    [Fact]
    public void A_backend_on_an_unreachable_node_is_picked_only_as_the_last_one()
    {
        using var directory = new TempDirectory();
        var time = new FakeTimeProvider();
        File.WriteAllText(directory["verdicts"], "127.0.2.0/24=Unreachable");
        File.SetLastWriteTimeUtc(directory["verdicts"], time.GetUtcNow().UtcDateTime);
        var verdicts = new VerdictFile(directory["verdicts"], time);
        var (alive, hung, upstream) = (
            At("127.0.1.5:80"),
            At("127.0.2.5:80"),
            new Upstream("n/a", time, new(0), new())
        );

        upstream.Set([alive, hung], []);
        Assert.All([upstream.Pick(), upstream.Pick()], picked => Assert.Same(alive, picked));

        upstream.Set([hung], []);
        Assert.Same(hung, upstream.Pick());

        File.Delete(directory["verdicts"]);
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.True(hung.IsHealthy);

        Target At(string address) => new(IPEndPoint.Parse(address), IPEndPoint.Parse(address), verdicts, time);
    }
}
