using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Ingress.Acme;

internal enum OrderState
{
    /// <summary>It is running, or its server died. The CA may count it as a failure or as a certificate.</summary>
    Started,
    Failed,
    Issued,
}

/// <param name="Time">When it started.</param>
/// <param name="Server">A short digest of the CA's URL. Trials with a staging CA do not count in production.</param>
/// <param name="Namespace">For whose Secret.</param>
/// <param name="Hosts">A short digest of each name, in the order of the names.</param>
/// <param name="State">How it ended.</param>
/// <param name="Attempt">1 after a success, and one more after each failure.</param>
/// <param name="Error">Why it failed.</param>
internal sealed record Order(
    DateTimeOffset Time,
    string Server,
    string Namespace,
    string[] Hosts,
    OrderState State,
    int Attempt,
    string? Error = null
)
{
    /// <summary>Those of its hosts that it held although another namespace owned them. Null in release 0.4.0.</summary>
    public string[]? Contested { get; init; }

    /// <summary>Those of its hosts that its error names.</summary>
    public string[]? Refused { get; init; }

    /// <summary>Whether the CA may count it as a failed validation of a host, given by its digest.</summary>
    public bool MayHaveFailed(string host) =>
        State != OrderState.Issued && (Refused is null or [] ? Hosts : Refused).Contains(host);
}

/// <summary>The recent orders of all servers, oldest first, which keep them within Let's Encrypt's rate limits. Pure.</summary>
internal sealed class OrderLog(Uri server, IReadOnlyList<Order> orders)
{
    /// <summary>In the account's Secret.</summary>
    public const string Key = "orders.json";

    // A Secret holds 1 MiB.
    private const int MaxBytes = 600_000;

    // Each is below the CA's limit: 5 failures per name, 5 identical certificates and 300 orders.
    private static readonly (int Count, TimeSpan Window) s_failures = (4, TimeSpan.FromHours(1));
    private static readonly (int Count, TimeSpan Window) s_duplicates = (4, TimeSpan.FromDays(7));
    private static readonly (int Count, TimeSpan Window) s_total = (250, TimeSpan.FromHours(3));

    // An order cannot be taken back, so some beyond the total are reserved for namespaces that have made few.
    private static readonly (int Count, TimeSpan Window) s_totalWithReserve = (290, s_total.Window);
    private static readonly (int Count, TimeSpan Window) s_shareOfReserve = (5, s_total.Window);

    private readonly string _server = Digests([$"{server}"])[0];

    private IReadOnlyList<Order> Orders => orders;

    private IEnumerable<Order> AtServer => Orders.Where(order => order.Server == _server);

    private ILookup<string, Order> ByNamespace => field ??= AtServer.ToLookup(order => order.Namespace);

    private ILookup<string, Order> IssuedByHost =>
        field ??= Orders
            .Where(order => order.State == OrderState.Issued)
            .SelectMany(order => order.Hosts, (order, host) => (order, host))
            .ToLookup(entry => entry.host, entry => entry.order);

    public static OrderLog Of(Uri server, Secret? account) => Read(server, account?.Data?.GetValueOrDefault(Key));

    /// <summary>A damaged log counts as empty, because it must not stop renewals.</summary>
    public static OrderLog Read(Uri server, byte[]? json)
    {
        try
        {
            var read = json is null ? null : JsonSerializer.Deserialize(json, OrderJson.Default.OrderArray);
            return new(server, [.. (read ?? []).Where(order => order is { Hosts: not null, Time.Year: < 9000 })]);
        }
        catch (JsonException)
        {
            return new(server, []);
        }
    }

    public byte[] ToJson() => JsonSerializer.SerializeToUtf8Bytes([.. Orders], OrderJson.Default.OrderArray);

    /// <summary>The latest order for exactly these names.</summary>
    public Order? Latest(IReadOnlyList<string> hosts)
    {
        var digests = Digests(hosts);
        return AtServer.LastOrDefault(order => order.Hosts.SequenceEqual(digests));
    }

    /// <summary>Those of these names at which their latest order failed, as far as its error says.</summary>
    public List<string> RefusedOf(IReadOnlyList<string> hosts)
    {
        var refused = Latest(hosts)?.Refused ?? [];
        return [.. hosts.Where(host => refused.Contains(Digests([host])[0]))];
    }

    /// <summary>Whether a namespace has got a certificate for a name.</summary>
    public bool WasIssued(string space, string host) =>
        IssuedByHost[Digests([host])[0]].Any(order => order.Namespace == space);

    /// <summary>The namespace that has had a name's certificate since before Gateways owned hosts, if any.</summary>
    /// <remarks>Its renewals pass that right on. An order of an owner, or of its guest, creates no such right.</remarks>
    public string? HolderOf(string host)
    {
        var digest = Digests([host])[0];
        var latest = IssuedByHost[digest].LastOrDefault();
        return latest?.Contested?.Contains(digest) == false ? null : latest?.Namespace;
    }

    /// <summary>How much of the cluster's total a namespace has used.</summary>
    public int RecentOrders(string space, DateTimeOffset now) =>
        ByNamespace[space].Count(order => IsRecent(order, now));

    /// <summary>When a namespace may order these names next.</summary>
    public DateTimeOffset NotBefore(string space, IReadOnlyList<string> hosts)
    {
        var digests = Digests(hosts);
        IEnumerable<DateTimeOffset> limits =
        [
            Latest(hosts) is { } latest ? latest.Time + PauseAfter(latest) : default,
            NextPlaceOf(space),
            Limit(s_duplicates, order => order.State != OrderState.Failed && order.Hosts.SequenceEqual(digests)),
            .. digests.Select(host => Limit(s_failures, order => order.MayHaveFailed(host))),
        ];
        return limits.Max();
    }

    public OrderLog Start(
        string space,
        IReadOnlyList<string> hosts,
        DateTimeOffset now,
        IReadOnlyList<string>? contested = null
    )
    {
        var attempt = Latest(hosts) is { State: not OrderState.Issued } failed ? failed.Attempt + 1 : 1;
        var newest = Orders
            .GroupBy(order => (string.Concat(order.Hosts), order.State))
            .Select(same => same.Last())
            .ToHashSet();
        var kept = Orders.Where(order => now - order.Time < Retention(order.State, newest.Contains(order))).ToList();
        var started = new Order(now, _server, space, Digests(hosts), OrderState.Started, attempt)
        {
            Contested = Digests(contested ?? []),
        };
        return new(server, [.. Shortened(kept, now), started]);
    }

    /// <summary>Ends the order that was started last.</summary>
    public OrderLog Finish(string? error, IEnumerable<string>? refused = null) =>
        new(
            server,
            [
                .. Orders.SkipLast(1),
                Orders[^1] with
                {
                    State = error is null ? OrderState.Issued : OrderState.Failed,
                    Error = error,
                    Refused = Digests([.. refused ?? []]),
                },
            ]
        );

    private static bool IsRecent(Order order, DateTimeOffset now) => now - order.Time < s_total.Window;

    // The namespace that takes the most room loses orders first, so that none can push out those of another.
    private static IEnumerable<Order> Shortened(List<Order> all, DateTimeOffset now)
    {
        List<(Order Order, int Size, int Depth)> ranked = [];
        foreach (var own in Enumerable.Reverse(all).GroupBy(order => order.Namespace))
        {
            // Successes are worth more than failures, because they also say who holds a name.
            var depth = 0;
            foreach (var order in own.OrderByDescending(one => (IsRecent(one, now), one.State == OrderState.Issued)))
            {
                var size = SizeOf(order);
                depth += size;
                ranked.Add((order, size, depth));
            }
        }

        var excess = ranked.Sum(entry => entry.Size) - MaxBytes;
        HashSet<Order> dropped = [];
        foreach (var (order, size, _) in ranked.OrderByDescending(entry => entry.Depth).TakeWhile(_ => excess > 0))
        {
            dropped.Add(order);
            excess -= size;
        }

        // A recent order loses only its details, because it still counts against the total.
        return all.Where(order => !dropped.Contains(order) || IsRecent(order, now))
            .Select(order =>
                dropped.Contains(order) ? order with { Hosts = [], Contested = [], Refused = [], Error = null } : order
            );
    }

    private static TimeSpan PauseAfter(Order order) =>
        TimeSpan.FromMinutes(
            (order.State, order.Attempt) switch
            {
                (OrderState.Issued, _) or (_, <= 1) => 1,
                (_, 2) => 4,
                (_, 3) => 15,
                (_, <= 24) => 60,
                _ => 360,
            }
        );

    private static TimeSpan Retention(OrderState state, bool isNewest) =>
        (state, isNewest) switch
        {
            (OrderState.Issued, true) => TimeSpan.FromDays(400),
            (OrderState.Failed, true) => TimeSpan.FromDays(1),
            (OrderState.Failed, false) => s_total.Window,
            _ => s_duplicates.Window,
        };

    private DateTimeOffset NextPlaceOf(string space)
    {
        DateTimeOffset[] inReserve =
        [
            Limit(s_totalWithReserve, _ => true),
            Limit(s_shareOfReserve, order => order.Namespace == space),
        ];
        DateTimeOffset[] places = [Limit(s_total, _ => true), inReserve.Max()];
        return places.Min();
    }

    private DateTimeOffset Limit((int Count, TimeSpan Window) limit, Func<Order, bool> counts) =>
        AtServer.Where(counts).Reverse().ElementAtOrDefault(limit.Count - 1)?.Time + limit.Window ?? default;

    private static int SizeOf(Order order) =>
        JsonSerializer.SerializeToUtf8Bytes([order], OrderJson.Default.OrderArray).Length;

    private static string[] Digests(IReadOnlyList<string> hosts) =>
        [.. hosts.Select(host => Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes(host)), 0, 9))];
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, UseStringEnumConverter = true)]
[JsonSerializable(typeof(Order[]))]
internal sealed partial class OrderJson : JsonSerializerContext;
