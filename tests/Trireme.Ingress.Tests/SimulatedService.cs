using System.Net;
using Microsoft.Extensions.Time.Testing;
using Trireme.Component.Reachability;
using Trireme.Ingress.Backends;

namespace Trireme.Ingress.Tests;

/// <summary>The real balancer and detector on a fake clock, with POSTs, whose failures no retry can hide.</summary>
internal sealed class SimulatedService
{
    private const double ClientTimeout = 5;

    private readonly FakeTimeProvider _time = new();
    private readonly PriorityQueue<Action, double> _agenda = new();

    public SimulatedService(int seed, int replicas = 3)
    {
        // A stopped clock keeps the file from being read again.
        var verdicts = new VerdictFile("/nonexistent/verdicts", new FakeTimeProvider());
        var addresses = Enumerable.Range(1, replicas).Select(port => new IPEndPoint(IPAddress.Loopback, port));
        Targets = [.. addresses.Select(address => new Target(address, address, verdicts, _time))];
        Random = new Random(seed);
        Upstream = new Upstream("n/a", _time, Random, new IngressSwitches());
        Upstream.Set(Targets, []);
        Review();
    }

    public static Reply Good => new(Outcome.Served, 0.02);

    public static Reply Error => new(Outcome.Error, 0.001);

    public static Reply Hang => new(Outcome.Abandoned, ClientTimeout);

    public Random Random { get; }

    public Target[] Targets { get; }

    public Upstream Upstream { get; }

    /// <summary>In seconds.</summary>
    public double Now { get; private set; }

    public List<EjectionNotice> Ejections { get; } = [];

    /// <summary>Sends requests, and returns when each was sent, where it went and whether it was served well.</summary>
    /// <param name="seconds">For how long.</param>
    /// <param name="rate">Per second.</param>
    /// <param name="answer">Gets the replica's index and the path.</param>
    /// <param name="pathOf">Gets the request's number.</param>
    public List<(double At, int Replica, bool IsGood)> Run(
        double seconds,
        int rate,
        Func<int, string, Reply> answer,
        Func<int, string>? pathOf = null
    )
    {
        var (start, results) = (Now, new List<(double, int, bool)>());
        for (var i = 0; i < seconds * rate; i++)
        {
            AdvanceTo(start + ((double)i / rate));
            var path = pathOf?.Invoke(i) ?? "/";
            var request = new Post(path);
            var target = Upstream.PickFor(request)!;
            var replica = Array.IndexOf(Targets, target);
            var reply = answer(replica, path);
            request.IsStreaming = reply.IsStreamed;
            target.Begin();
            Upstream.Outliers.Begin(request, target);
            if (reply.IsStreamed)
            {
                Upstream.Outliers.ObserveAnswer(request);
            }

            _agenda.Enqueue(() => End(request, target, reply), Now + reply.Seconds);
            results.Add((Now - start, replica, reply == Good));
        }

        return results;
    }

    private void End(Post request, Target target, Reply reply)
    {
        target.End();
        if (reply is { Outcome: Outcome.Served, IsStreamed: false })
        {
            Upstream.Outliers.ObserveAnswer(request);
        }

        Upstream.Outliers.End(request, reply.Outcome);
    }

    private void Review()
    {
        if (Upstream.Outliers.Review() is { } notice)
        {
            Ejections.Add(notice);
        }

        _agenda.Enqueue(Review, Now + 0.125);
    }

    public void AdvanceTo(double end)
    {
        _agenda.Enqueue(() => { }, end);
        while (_agenda.TryPeek(out _, out var at) && at <= end)
        {
            Now = at;
            _time.SetUtcNow(_time.Start.AddSeconds(at));
            _agenda.Dequeue()();
        }
    }

    public sealed record Reply(Outcome Outcome, double Seconds, bool IsStreamed = false);

    public sealed class Post(string path) : IProxiedRequest
    {
        public int Kind => RequestKind.Of("POST", path, "");

        public bool IsPinned { get; init; }

        public int Session => 0;

        public int Tries { get; init; } = 1;

        public bool IsUploading => false;

        public bool IsStreaming { get; set; }
    }
}
