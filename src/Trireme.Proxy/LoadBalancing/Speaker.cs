using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Balancers;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Component.Kernel;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Proxy.LoadBalancing;

/// <summary>Draws traffic for the pool's addresses to this machine while it can serve them: from neighbours by a <see cref="LinkSpeaker"/>, from routers by <see cref="OfferedRoutes"/>.</summary>
/// <param name="options">The node.</param>
/// <param name="informers">The API.</param>
/// <param name="host">The kernel's routes and rules.</param>
/// <param name="hasRules">Whether the kernel has the rules of Services; null while that is not known.</param>
/// <param name="askIngress">Whether the ingress proxy of this machine is ready; null when it does not say in time.</param>
/// <param name="events">Where Services are told who holds their address.</param>
/// <param name="time">Clock.</param>
/// <param name="logger">Log.</param>
public sealed class Speaker(
    ProxyOptions options, IInformerFactory informers, IHostTools host, Func<bool?> hasRules, Func<CancellationToken, Task<bool?>> askIngress,
    IEventRecorder events, TimeProvider time, ILogger<Speaker> logger)
{
    private static readonly TimeSpan s_period = TimeSpan.FromMilliseconds(200);

    // What has failed is tried again after this.
    private static readonly TimeSpan s_checkPeriod = TimeSpan.FromSeconds(15);

    private readonly ISharedInformer<Service> _services = informers.For<Service>();
    private readonly ISharedInformer<EndpointSlice> _slices = informers.For<EndpointSlice>();
    private readonly ISharedInformer<Node> _nodes = informers.For<Node>();
    private readonly SavedOffers _saved = new(options.StateFolder, time);
    private readonly Dictionary<Link, LinkSpeaker> _speakers = [];
    private readonly HashSet<IPAddress> _apart = [];
    private readonly Wakeup _wakeup = new(time);
    private Dictionary<IPAddress, Service> _owners = [];
    private HashSet<IPAddress> _held = [];
    private IReadOnlyList<Offer> _offers = [];
    private IReadOnlyList<Offer>? _applied;
    private IReadOnlyList<Claim> _resumed = [];
    private long _checked;
    private bool _needsRecheck;
    private int _ingressMisses;
    private int _changed;

    /// <summary>Reports what other programs change.</summary>
    public KernelMonitor Kernel { get; init; } = KernelMonitor.Disabled;

    /// <summary>Whether IP no longer reaches the other nodes. The election's frames pass filters that IP does not.</summary>
    public Func<bool> IsIsolated { get; init; } = () => false;

    /// <summary>Whether the node forwards packets to pods. Its ingress proxy works without that.</summary>
    public Func<bool> Forwards { get; init; } = () => true;

    private DriftWatch Table => field ??= Kernel.WatchTable(LoadBalancers.FilterTable);

    private DriftWatch Routing => field ??= Kernel.WatchRouting();

    /// <summary>Runs until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        _services.AddEventHandler(When<Service>(Offer.IsPooled));
        _nodes.AddEventHandler(When<Node>(_ => true));
        _slices.AddEventHandler(When<EndpointSlice>(slice => slice.Metadata.Labels?.GetValueOrDefault(WellKnownLabels.ServiceName) is { } name
            && _services.Indexer.Get(slice.Metadata.Namespace, name) is { } service && Offer.IsPooled(service)));
        OnDisk(() => (_offers, _resumed) = (_saved.ReadOffers(), _saved.ReadHeld()));
        try
        {
            await RoundAsync(cancellationToken);
            await Loops.EveryAsync(s_period, time, RoundOrSleepAsync, cancellationToken, LoopWatch.Unbounded);
        }
        finally
        {
            await Task.WhenAll(_speakers.Values.Select(StopAsync));
            if (_speakers.Count > 0)
            {
                OnDisk(() => _saved.Write(_speakers.Values.SelectMany(s => s.Held)));
            }
        }
    }

    /// <summary>Asks the ingress proxy of this machine.</summary>
    public static async Task<bool?> AskIngressAsync(HttpClient http, CancellationToken cancellationToken)
    {
        try
        {
            using var answer = await http.GetAsync(new UriBuilder(Uri.UriSchemeHttp, $"{IPAddress.Loopback}", Ports.IngressHealthz, "readyz").Uri, cancellationToken);
            return answer.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            return false;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return null;
        }
    }

    private async Task RoundOrSleepAsync(CancellationToken cancellationToken)
    {
        await RoundAsync(cancellationToken);
        if (_offers.Count == 0 && _applied is [])
        {
            await _wakeup.WaitAsync(Timeout.InfiniteTimeSpan, cancellationToken);
        }
    }

    private async Task RoundAsync(CancellationToken cancellationToken)
    {
        using var round = LoopWatch.Begin();
        var before = _offers;
        var isKnown = _services.HasSynced && _slices.HasSynced && _nodes.HasSynced;
        if (isKnown && Interlocked.Exchange(ref _changed, 0) == 1)
        {
            var offers = Offer.Of(_services.Indexer.List(), _slices.Indexer.List(), _nodes.Indexer.List(), options.NodeName);
            (_offers, _owners) = ([.. offers.Select(o => o.Offer)], offers.ToDictionary(o => o.Offer.Address, o => o.Service));
        }

        // Also without any the kernel is told once: the process before this one may have died before it had noted an address.
        if (_offers.Count + before.Count == 0 && (!isKnown || _applied is []))
        {
            return;
        }

        // One late answer moves nothing.
        _ingressMisses = !_offers.Any(o => o is { NeedsIngress: true, Rank: not null }) ? 0 : await askIngress(cancellationToken) switch
        {
            true => 0,
            null => Math.Min(_ingressMisses + 1, 2),
            false => 2,
        };
        var (rules, forwards) = (hasRules(), Forwards());
        IReadOnlyList<Offer> wanted = [.. _offers.Select(o => (rules ?? WasHeld(o.Address)) && (o.NeedsIngress ? _ingressMisses < 2 : forwards) ? o : o with { Rank = null })];
        if (rules is null)
        {
            // A restart moves nothing: what was held stays so, and so do the routes. Nothing is added, for the machine may just have been switched on.
            await SpeakAsync(wanted);
        }
        else if (_applied is null || !wanted.SequenceEqual(_applied) || IsCheckDue() || _speakers.Values.Any(s => s.HasEnded))
        {
            // A failed listing of the routes looks like an empty one, so every change is checked once more.
            var isChange = _applied is null || !wanted.SequenceEqual(_applied);
            _needsRecheck = isChange;
            await SpeakAsync(wanted);
            if (options.ReconcileNetwork || isChange)
            {
                await TellKernelAsync(wanted, cancellationToken);
            }

            (_applied, _checked, _resumed) = (wanted, time.GetTimestamp(), []);
        }

        if (!_offers.SequenceEqual(before))
        {
            OnDisk(() => _saved.Write(_offers));
        }

        var held = _speakers.Values.SelectMany(s => s.Held).Select(c => c.Address).Where(_owners.ContainsKey).ToHashSet();
        foreach (var address in held.Except(_held))
        {
            events.Event(_owners[address], "Normal", "AddressHeld", $"Node {options.NodeName} is announcing {address}");
        }

        _held = held;

        bool WasHeld(IPAddress address) => _resumed.Any(c => c.Address.Equals(address));
    }

    private bool IsCheckDue()
    {
        var elapsed = time.GetElapsedTime(_checked);
        return elapsed > KernelMonitor.PollInterval && (Routing.TakeDrift() || Table.HasDrift || elapsed > (_needsRecheck ? s_checkPeriod : Kernel.ResyncInterval));
    }

    private async Task SpeakAsync(IReadOnlyList<Offer> offers)
    {
        try
        {
            var networks = Link.All();
            var byLink = offers.ToLookup(o => networks.FirstOrDefault(n => n.Network.Contains(o.Address)).Link);
            foreach (var (link, speaker) in _speakers.Where(s => s.Value.HasEnded || !byLink.Contains(s.Key)).ToList())
            {
                _speakers.Remove(link);
                await StopAsync(speaker);
            }

            foreach (var group in byLink.Where(g => g.Key is not null))
            {
                _speakers[group.Key] = _speakers.GetValueOrDefault(group.Key) ?? new LinkSpeaker(group.Key, [.. group], _resumed, IsIsolated, time, logger);
                _speakers[group.Key].Follow([.. group]);
            }

            _apart.IntersectWith(offers.Select(o => o.Address));
            foreach (var address in byLink[null!].Where(o => o.Rank == 0 && _owners.ContainsKey(o.Address)).Select(o => o.Address).Where(_apart.Add))
            {
                events.Event(_owners[address], "Normal", "AddressNotOnLink", $"{address} is not in a subnet of node {options.NodeName}: it needs a route, for example through bgpPeers");
            }
        }
        catch (Exception e) when (e is SocketException or NetworkInformationException)
        {
            _needsRecheck = true;
            logger.LogWarning("Failed to announce load balancer IPs, will retry: {Reason}", e.Message);
        }
    }

    private async Task TellKernelAsync(IReadOnlyList<Offer> offers, CancellationToken cancellationToken)
    {
        var served = offers.Where(o => o.Rank is not null).Select(o => o.Address).ToList();
        _ = Routing.HasDrift; // starts the watch before the first read
        var present = await host.ReadOfferedAsync(cancellationToken);
        var missing = served.Except(present).ToList();
        if (OfferedRoutes.Batch("del", present.Except(served)) is { Length: > 0 } removals)
        {
            // Removing what has gone meanwhile fails, and is as good.
            _needsRecheck |= await host.ApplyRoutesAsync(removals, cancellationToken) is not null;
        }

        var complaint = await Table.EnsureAsync(OfferedRoutes.Script([.. offers.Select(o => o.Address)]), script => host.ApplyRulesAsync(script, cancellationToken));
        if (((missing.Count > 0 ? await host.ApplyRoutesAsync(OfferedRoutes.Batch("replace", missing), cancellationToken) : null) ?? complaint) is { } reason)
        {
            _needsRecheck = true;
            logger.LogWarning("Failed to sync routing table {Table} or the rules for load balancer IPs, will retry: {Reason}", LoadBalancers.RouteTable, reason);
        }
    }

    private async Task StopAsync(LinkSpeaker speaker)
    {
        try
        {
            await speaker.StopAsync();
        }
        catch (SocketException e)
        {
            logger.LogWarning("Lost a network interface: {Reason}", e.Message);
        }
    }

    private void OnDisk(Action action)
    {
        try
        {
            action();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            logger.LogWarning("Failed to save load balancer IPs for starting without the API server: {Reason}", e.Message);
        }
    }

    private ResourceEventHandler<T> When<T>(Func<T, bool> matters) => ResourceEventHandler.When(matters, () =>
    {
        Volatile.Write(ref _changed, 1);
        _wakeup.Call();
    });
}
