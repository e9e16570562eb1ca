using System.Globalization;
using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Api.Balancers;
using Trireme.Component.Kernel;
using Trireme.Primitives;

namespace Trireme.Cluster.VirtualIp;

/// <summary>Takes load balancers' addresses back from the routers when the proxy that has offered them stays away: its rules outlive it, but follow no endpoint any more.</summary>
/// <remarks>
/// The kernel lets no route of IPv4 expire, so the supervisor does it. Questions are counted, not seconds: a machine that was halted as a whole has missed none.
/// The proxy enters its addresses again when it is back.
/// </remarks>
/// <param name="answers">Whether the proxy is there.</param>
/// <param name="logger">Log.</param>
internal sealed class OfferWatch(Func<CancellationToken, Task<bool>> answers, ILogger logger)
{
    /// <summary>So many questions in a row go unanswered before routes are withdrawn: a restart, also into another version, moves nothing.</summary>
    public const int Misses = 5;

    /// <summary>From one question to the next, and how long an answer may take.</summary>
    public static readonly TimeSpan Period = TimeSpan.FromSeconds(2);

    private int _missed;

    /// <summary>Watches the proxy of this machine, while it is to run and offers a route, until cancelled.</summary>
    public static async Task RunAsync(Func<bool> isDue, Func<int> port, TimeProvider time, ILogger logger, CancellationToken cancellationToken)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { Timeout = Period };
        using var routes = new RoutingTable(int.Parse(LoadBalancers.RouteTable, CultureInfo.InvariantCulture));
        var watch = new OfferWatch(async stop => !isDue() || routes.IsEmpty() || await AnswersAsync(http, port(), stop), logger);
        await Polling.EveryAsync(Period, time, watch.LookAsync, cancellationToken);
    }

    /// <summary>Whether a process says anything at its port of health; the kernel accepts connections also for one that hangs.</summary>
    public static async Task<bool> AnswersAsync(HttpClient http, int port, CancellationToken cancellationToken)
    {
        try
        {
            using var answer = await http.GetAsync(new UriBuilder(Uri.UriSchemeHttp, $"{IPAddress.Loopback}", port, "healthz").Uri, cancellationToken);
            return true;
        }
        catch (Exception e) when (e is HttpRequestException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            return false;
        }
    }

    /// <summary>Asks once.</summary>
    public async Task LookAsync(CancellationToken cancellationToken)
    {
        _missed = await answers(cancellationToken) ? 0 : _missed + 1;
        if (_missed == Misses)
        {
            logger.LogWarning("The proxy is not responding: withdrawing load balancer routes until it recovers");
        }

        // Again and again: one that dies soon after each start may have entered them between two questions.
        if (_missed > 0 && _missed % Misses == 0)
        {
            // It complains of a table that has never had a route.
            await NetworkTool.RunAsync("ip", ["-4", "route", "flush", "table", LoadBalancers.RouteTable], null, cancellationToken);
            await NetworkTool.RunAsync("ip", ["-6", "route", "flush", "table", LoadBalancers.RouteTable], null, cancellationToken);
        }
    }
}
