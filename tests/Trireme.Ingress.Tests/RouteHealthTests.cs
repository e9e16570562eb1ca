using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models;
using Trireme.Client.Events;
using Trireme.Component.Metrics;
using Trireme.Ingress.Routing;

namespace Trireme.Ingress.Tests;

public sealed class RouteHealthTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly Reasons _events = [];
    private readonly RouteHealth _health;

    public RouteHealthTests() =>
        _health = new("Ingress/n/i", _events, new MetricsRegistry(), _time)
        {
            Regarding = new Api.Models.Networking.V1.Ingress(),
        };

    [Fact]
    public void A_short_outage_and_a_minority_of_failures_are_not_reported()
    {
        Send(20, _ => true);
        Send(300, second => second % 3 == 0);

        Assert.Empty(_events);
    }

    [Fact]
    public void A_lasting_failure_is_repeated_only_to_keep_its_event()
    {
        Send(600, _ => true);
        Assert.Equal(["RouteFailing"], _events);

        Send(60, _ => true);
        Send(900, _ => false);
        Assert.Equal(["RouteFailing", "RouteFailing", "RouteRecovered"], _events);
    }

    [Fact]
    public void A_failure_ends_with_the_requests_or_the_route()
    {
        Send(30, _ => true);
        _time.Advance(TimeSpan.FromMinutes(6));
        Send(30, _ => true);
        _health.Remove();
        Send(60, _ => true);

        Assert.Equal(["RouteFailing", "RouteRecovered", "RouteFailing", "RouteRecovered"], _events);
    }

    private void Send(int seconds, Func<int, bool> fails)
    {
        for (var second = 0; second < seconds; second++)
        {
            _health.Count(fails(second), "n/a");
            _time.Advance(TimeSpan.FromSeconds(1));
        }
    }

    private sealed class Reasons : List<string>, IEventRecorder
    {
        public void Event(
            IKubernetesObject regarding,
            string type,
            string reason,
            string message,
            string? fieldPath = null
        ) => Add(reason);
    }
}
