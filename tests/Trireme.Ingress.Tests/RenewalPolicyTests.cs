using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Routes;
using Trireme.Client;
using Trireme.Ingress.Acme;
using Trireme.Ingress.Planning;
using Trireme.Ingress.Watching;
using Trireme.TestKit;
using Trireme.Tests.Released;

namespace Trireme.Ingress.Tests;

public sealed class RenewalPolicyTests
{
    private static readonly Uri s_server = new("https://ca.test/dir");
    private static readonly NamespacedName s_name = new("shop", "tls");
    private static readonly DateTimeOffset s_start = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);

    [Theory]
    [InlineData("failed", 1, 4, 7 * 24 + 3)]
    [InlineData("lost", 7 * 24, 4, 4)]
    [InlineData("deleted", 7 * 24, 4, 4)]
    public void A_week_of_trouble_stays_within_the_limits_of_the_CA(string trouble, int hours, int perWindow, int inAll)
    {
        var (log, orders) = (new OrderLog(s_server, []), new List<DateTimeOffset>());
        for (var now = s_start; now < s_start.AddDays(7); now += TimeSpan.FromMinutes(1))
        {
            if (RenewalPolicy.Decide(Want(null, "a.test"), log, s_server, now).Hosts is { } hosts)
            {
                log = log.Start("shop", hosts, now);
                log = trouble == "lost" ? log : log.Finish(trouble == "failed" ? "no" : null);

                // As the next leader reads it.
                log = OrderLog.Read(s_server, log.ToJson());
                orders.Add(now);
            }
        }

        Assert.Equal(
            perWindow,
            orders.Max(first => orders.Count(other => other >= first && other < first.AddHours(hours)))
        );
        Assert.InRange(orders.Count, 4, inAll);
    }

    [Theory]
    [InlineData(59, "https://ca.test/dir", false)]
    [InlineData(61, "https://ca.test/dir", true)]
    [InlineData(1, "https://staging.test/dir", true)]
    public void A_certificate_is_renewed_in_its_last_third_or_for_another_CA(int age, string issuer, bool isDue)
    {
        var wanted = Want(AcmeFixtures.Certificate(s_name, ["a.test"], s_start, new(issuer)), "a.test");

        Assert.Equal(
            isDue,
            RenewalPolicy.Decide(wanted, new(s_server, []), s_server, s_start.AddDays(age)).Hosts is not null
        );
    }

    [Fact]
    public void A_new_name_that_fails_does_not_stop_the_renewal_of_the_others()
    {
        var (wanted, now) = (
            Want(AcmeFixtures.Certificate(s_name, ["a.test"], s_start, s_server), "a.test", "typo.test"),
            s_start.AddDays(70)
        );
        var log = new OrderLog(s_server, []).Start("shop", wanted.Hosts, now).Finish("no such host");

        var renewal = RenewalPolicy.Decide(wanted, log, s_server, now);

        Assert.Equal(["a.test"], renewal.Hosts);
        Assert.Equal("no such host", renewal.Problem);
    }

    [Theory]
    [InlineData(86, "")]
    [InlineData(88, "a.test")]
    public void A_name_that_fails_keeps_its_certificate_until_shortly_before_the_end(int age, string ordered)
    {
        string[] hosts = ["a.test", "b.test"];
        var (wanted, now) = (
            Want(AcmeFixtures.Certificate(s_name, hosts, s_start, s_server), hosts),
            s_start.AddDays(age)
        );
        var log = new OrderLog(s_server, []).Start("shop", hosts, now).Finish("timeout", ["b.test"]);

        var renewal = RenewalPolicy.Decide(wanted, OrderLog.Read(s_server, log.ToJson()), s_server, now);

        Assert.Equal((ordered, "timeout"), (string.Join(' ', renewal.Hosts ?? []), renewal.Problem));
    }

    [Fact]
    public void Names_that_fail_one_after_another_do_not_use_up_the_attempts_of_the_others()
    {
        var (wanted, log) = (
            Want(null, "a.test", "b.local", "c.local", "d.local", "e.local"),
            new OrderLog(s_server, [])
        );
        IReadOnlyList<string> ordered = [];

        while (RenewalPolicy.Decide(wanted, log, s_server, s_start).Hosts is { } hosts)
        {
            ordered = hosts;
            log = log.Start("shop", hosts, s_start).Finish(hosts.Count > 1 ? "refused" : null, hosts.Skip(1).Take(1));
        }

        Assert.Equal(["a.test"], ordered);
    }

    [Fact]
    public void An_owner_renews_although_its_former_guest_got_the_last_certificate_of_an_earlier_release()
    {
        string[] hosts = ["a.test"];
        var account = AcmeFixtures.Account(s_server, [("shop", hosts, s_start), ("guest", hosts, s_start.AddDays(1))]);
        var owner = Want(null, hosts) with { Rivals = new[] { "guest" }.ToLookup(_ => "a.test") };

        var renewal = RenewalPolicy.Decide(owner, OrderLog.Of(s_server, account), s_server, s_start.AddDays(60));

        Assert.Equal(hosts, renewal.Hosts);
    }

    [Theory]
    [InlineData("shop", true)]
    [InlineData("other", false)]
    public void A_contested_name_stays_with_the_namespace_that_has_its_certificate(string holder, bool isOrdered)
    {
        var log = new OrderLog(s_server, [])
            .Start(holder, ["a.test"], s_start, contested: ["a.test"])
            .Finish(null)
            .Start("x", ["b.test"], s_start.AddDays(59));
        var wanted = Want(null, "a.test") with { Contested = ["a.test"] };

        Assert.Equal(isOrdered, RenewalPolicy.Decide(wanted, log, s_server, s_start.AddDays(60)).Hosts is not null);
    }

    [Fact]
    public void A_guest_that_is_no_longer_welcome_neither_renews_nor_holds_up_the_owner()
    {
        var (log, now) = (
            new OrderLog(s_server, []).Start("guest", ["a.test"], s_start).Finish(null),
            s_start.AddDays(60)
        );
        var owner = Want(null, "a.test") with { Rivals = new[] { "guest" }.ToLookup(_ => "a.test") };
        var guest = owner with { Name = new("guest", "tls"), Contested = ["a.test"] };

        log = OrderLog.Read(s_server, log.ToJson());

        Assert.NotNull(RenewalPolicy.Decide(owner, log, s_server, now).Hosts);
        Assert.Null(RenewalPolicy.Decide(guest, log, s_server, now).Hosts);
    }

    [Theory]
    [InlineData("", "*.apps.test apps.test one.apps.test x.one.apps.test", "*.apps.test apps.test x.one.apps.test")]
    [InlineData("*.apps.test", "*.apps.test one.apps.test", "")]
    [InlineData("one.apps.test", "*.apps.test one.apps.test", "*.apps.test")]
    public void A_wildcard_stands_for_the_names_directly_under_it(string present, string named, string ordered)
    {
        var secret = present.Length > 0 ? AcmeFixtures.Certificate(s_name, [present], s_start, s_server) : null;

        var renewal = RenewalPolicy.Decide(Want(secret, named.Split(' ')), new(s_server, []), s_server, s_start);

        Assert.Equal(ordered, string.Join(' ', renewal.Hosts ?? []));
    }

    [Theory]
    [InlineData(249, 0, true)]
    [InlineData(250, 0, false)]
    [InlineData(0, 250, true)]
    [InlineData(4, 285, true)]
    [InlineData(5, 245, false)]
    [InlineData(0, 290, false)]
    public void One_namespace_can_use_the_total_but_not_the_reserve(int own, int ofOthers, bool isOrdered)
    {
        var spaces = Enumerable.Repeat("shop", own).Concat(Enumerable.Repeat("busy", ofOthers));
        var account = AcmeFixtures.Account(
            s_server,
            spaces.Select((space, i) => (space, new[] { $"{i}.test" }, s_start))
        );
        var log = OrderLog.Read(s_server, account.Data!["orders.json"]);

        var renewal = RenewalPolicy.Decide(Want(null, "a.test"), log, s_server, s_start.AddHours(1));

        Assert.Equal(isOrdered, renewal.Hosts is not null);
    }

    [Theory]
    [InlineData("")]
    [InlineData("[null, {}]")]
    [InlineData("{\"a\": 1}")]
    public void A_damaged_log_stops_no_order(string json) =>
        Assert.True(OrderLog.Read(s_server, Encoding.UTF8.GetBytes(json)).NotBefore("shop", ["a.test"]) < s_start);

    [Theory]
    [MemberData(nameof(ReleasedArchive.Since040), MemberType = typeof(ReleasedArchive))]
    public void A_released_certificate_is_renewed_only_when_due_and_its_order_still_counts(string release)
    {
        using var folder = new TempDirectory();
        ReleasedArchive.Unpack(release, "machine", folder.Path);
        var secrets = ApiNode.Parse(File.ReadAllText(folder["objects.json"]))["/api/v1/secrets"]!
            .AsArray()!
            .Objects.Select(secret => ModelJson.Read<Secret>(secret.ToUtf8()))
            .ToDictionary(secret => secret.Metadata.Name!);
        var (server, account) = (new Uri("https://127.0.0.1:14000/dir"), secrets[AcmeSecrets.Account].Data!);
        var wanted = Want(secrets["store-tls"], "shop.example.org");

        var log = OrderLog.Read(server, account["orders.json"]);

        Assert.NotEmpty(account[AcmeSecrets.AccountKey]);
        Assert.Equal("kept", log.HolderOf("shop.example.org"));
        var ordered = log.Latest(wanted.Hosts)!.Time;
        Assert.Null(RenewalPolicy.Decide(wanted, log, server, ordered.AddDays(1)).Hosts);
        Assert.Equal(wanted.Hosts, RenewalPolicy.Decide(wanted, log, server, ordered.AddYears(5)).Hosts);
    }

    private static WantedCertificate Want(Secret? secret, params string[] hosts)
    {
        var tls = secret is null
            ? null
            : new SslServerAuthenticationOptions
            {
                ServerCertificateContext = SslStreamCertificateContext.Create(
                    X509Certificate2.CreateFromPem(
                        Encoding.ASCII.GetString(secret.Data!["tls.crt"]),
                        Encoding.ASCII.GetString(secret.Data["tls.key"])
                    ),
                    null,
                    offline: true
                ),
            };
        return new(s_name, new Secret(), hosts, new TlsSecret.Reading(tls, null) { Object = secret })
        {
            IsReachable = true,
        };
    }
}
