using System.Security.Cryptography;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Routes;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Ingress.Planning;
using Trireme.Ingress.Routing;
using Trireme.Ingress.Watching;
using Trireme.Primitives;

namespace Trireme.Ingress.Acme;

/// <summary>Orders and renews certificates, one at a time, on the elected replica.</summary>
/// <remarks>An order is logged in the account's Secret before it starts, so the next leader counts it too.</remarks>
internal sealed class CertificateIssuer(
    AcmeOptions options,
    Lego lego,
    IEventRecorder events,
    ILogger logger,
    TimeProvider time
)
{
    // For the other replicas to learn the hosts, and for a Secret that is applied just after its Ingress.
    private static readonly TimeSpan s_settleTime = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_retryInterval = TimeSpan.FromSeconds(15);

    // The alert ends when its event is 15 minutes old.
    private static readonly TimeSpan s_reminder = TimeSpan.FromMinutes(5);

    private readonly Wakeup _changed = new(time);
    private readonly Dictionary<NamespacedName, (string Problem, long At)> _reported = [];

    // Certificates that the API has not taken yet. Ordering them again would use up the CA's limit.
    private readonly Dictionary<NamespacedName, IssuedCertificate> _unsaved = [];
    private volatile Plan _plan = new();

    public void Follow(Plan plan)
    {
        _plan = plan;
        _changed.Call();
    }

    public async Task RunAsync(IApiClient client, CancellationToken cancellationToken)
    {
        while (true)
        {
            var pause = s_retryInterval;
            try
            {
                pause = await RunRoundAsync(client, cancellationToken);
            }
            catch (Exception error) when (!cancellationToken.IsCancellationRequested)
            {
                logger.LogWarning(
                    ExpectedFailure.Is(error) ? null : error,
                    "Failed to order certificates: {Reason}",
                    error.Message
                );
                await Task.Delay(s_settleTime, time, cancellationToken);
            }

            await _changed.WaitAsync(pause, cancellationToken);
        }
    }

    private static Secret NewAccount()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        return new()
        {
            Metadata = new() { Namespace = ClusterView.OwnNamespace, Name = AcmeSecrets.Account },
            Data = new() { [AcmeSecrets.AccountKey] = Lego.ExportAccountKey(key) },
        };
    }

    private static Task<Secret> WriteAsync(
        IApiClient client,
        Secret account,
        string key,
        byte[] value,
        CancellationToken cancellationToken
    )
    {
        var changed = account.Clone();
        changed.Data![key] = value;
        return client.UpdateAsync(changed, cancellationToken);
    }

    // A DNS provider that is wrong must not stop what works without it.
    private static Challenge[] ChallengesOf(WantedCertificate wanted, IReadOnlyList<string> hosts)
    {
        if (!wanted.UsesDns)
        {
            return [Challenge.Http];
        }

        var isRenewal = wanted.Current.Tls is not null;
        var canUseHttp = (wanted.IsServed || isRenewal) && !hosts.Any(host => host.StartsWith('*'));
        return canUseHttp ? [Challenge.Dns, Challenge.Http] : [Challenge.Dns];
    }

    /// <returns>How long nothing is due unless an object changes.</returns>
    private async Task<TimeSpan> RunRoundAsync(IApiClient client, CancellationToken cancellationToken)
    {
        foreach (var wanted in _plan.Certificates.Where(wanted => _unsaved.ContainsKey(wanted.Name)))
        {
            await SaveAsync(client, wanted, cancellationToken);
        }

        var renewals = Decide(_plan);
        renewals
            .Where(renewal => renewal.Problem is not null)
            .ToList()
            .ForEach(renewal => Report(renewal.Wanted, renewal.Problem!));
        if (renewals.Find(renewal => renewal.Hosts is not null) is not { } next)
        {
            var untilRetry = renewals.Min(renewal => renewal.RetryAt) - time.GetUtcNow();
            var longest = _plan.Certificates.Exists(wanted => _unsaved.ContainsKey(wanted.Name))
                ? s_retryInterval
                : s_reminder;
            return TimeSpan.FromSeconds(Math.Clamp((untilRetry ?? longest).TotalSeconds, 1, longest.TotalSeconds));
        }

        if (_plan.AcmeAccount is null)
        {
            await client.CreateAsync(NewAccount(), cancellationToken);
            return s_retryInterval;
        }

        await Task.Delay(s_settleTime, time, cancellationToken);
        var plan = _plan;
        var confirmed = Decide(plan)
            .Find(renewal =>
                renewal.Wanted.Name == next.Wanted.Name && renewal.Hosts?.SequenceEqual(next.Hosts!) == true
            );
        if (confirmed is null || plan.AcmeAccount is not { } account)
        {
            return s_settleTime;
        }

        try
        {
            await OrderAsync(client, account, confirmed, cancellationToken);
        }
        catch (ConfigurationException error)
        {
            renewals
                .Where(renewal => renewal.Hosts is not null)
                .ToList()
                .ForEach(renewal => Report(renewal.Wanted, error.Message));
        }

        return s_retryInterval;
    }

    // Namespaces take turns. Within one, what has not failed comes first, and renewals before new sites.
    private List<Renewal> Decide(Plan plan)
    {
        var (log, now) = (OrderLog.Of(options.Server, plan.AcmeAccount), time.GetUtcNow());
        return
        [
            .. plan
                .Certificates.Where(wanted => !_unsaved.ContainsKey(wanted.Name))
                .Select(wanted => RenewalPolicy.Decide(wanted, log, options.Server, now))
                .OrderBy(renewal => log.RecentOrders(renewal.Wanted.Name.Namespace, now))
                .ThenBy(renewal => (renewal.Problem is not null, renewal.Wanted.Current.Tls is null)),
        ];
    }

    /// <exception cref="ConfigurationException">No order can start.</exception>
    private async Task OrderAsync(
        IApiClient client,
        Secret account,
        Renewal renewal,
        CancellationToken cancellationToken
    )
    {
        var (wanted, hosts) = (renewal.Wanted, renewal.Hosts!);
        if (AcmeChallenges.ThumbprintOf(account.Data?.GetValueOrDefault(AcmeSecrets.AccountKey)) is null)
        {
            throw new ConfigurationException(
                $"Secret kube-system/{AcmeSecrets.Account} has no P-256 key: delete it to get a new account"
            );
        }

        var version = await lego.CheckAsync(cancellationToken);
        List<string> failures = [];
        foreach (var challenge in ChallengesOf(wanted, hosts))
        {
            var (earlier, space) = (OrderLog.Of(options.Server, account), wanted.Name.Namespace);
            var held = hosts.Intersect(wanted.Borrowed).Where(host => earlier.HolderOf(host) == space);
            var log = earlier.Start(space, hosts, time.GetUtcNow(), [.. held]);
            await WriteLogAsync(log);
            try
            {
                _unsaved[wanted.Name] = await ObtainAsync(challenge);
            }
            catch (LegoException error)
            {
                failures.Add(error.Message);
                await WriteLogAsync(log.Finish(string.Join(". By HTTP-01: ", failures), hosts.Where(error.Blames)));
                continue;
            }

            if (failures is [var ofDns])
            {
                var message = $"Certificate {wanted.Name.Name} was ordered by HTTP-01, because DNS-01 failed: {ofDns}";
                events.Event(wanted.User, "Warning", "DnsProviderFailing", message);
            }

            await SaveAsync(client, wanted, cancellationToken);
            await WriteLogAsync(log.Finish(null));
            return;
        }

        async Task WriteLogAsync(OrderLog changed) =>
            account = await WriteAsync(client, account, OrderLog.Key, changed.ToJson(), cancellationToken);

        async Task<IssuedCertificate> ObtainAsync(Challenge challenge)
        {
            var key = account.Data![AcmeSecrets.AccountKey];
            try
            {
                return await lego.OrderAsync(version, key, hosts, challenge, cancellationToken);
            }
            catch (LegoException error) when (error.IsAccountUnknown && version == LegoVersion.Five)
            {
                key = await lego.RegisterAsync(cancellationToken);
                account = await WriteAsync(client, account, AcmeSecrets.AccountKey, key, cancellationToken);

                // The replicas answer challenges with the thumbprint of that key.
                await Task.Delay(s_settleTime, time, cancellationToken);
                return await lego.OrderAsync(version, key, hosts, challenge, cancellationToken);
            }
        }
    }

    private async Task SaveAsync(IApiClient client, WantedCertificate wanted, CancellationToken cancellationToken)
    {
        if (wanted.IsForeign)
        {
            _unsaved.Remove(wanted.Name);
            return;
        }

        var (issued, former) = (_unsaved[wanted.Name], wanted.Current.Object);
        var secret = former?.Clone()
            ?? new Secret
            {
                Metadata = new() { Namespace = wanted.Name.Namespace, Name = wanted.Name.Name },
            };
        var (data, annotations) = (secret.Data ??= [], secret.Metadata.Annotations ??= []);
        (secret.Type, data["tls.crt"], data["tls.key"]) = (AcmeSecrets.CertificateType, issued.Chain, issued.Key);
        annotations[AcmeSecrets.DigestAnnotation] = AcmeSecrets.DigestOf(issued.Chain);
        annotations[AcmeSecrets.ServerAnnotation] = $"{options.Server}";
        try
        {
            await (
                former is null
                    ? client.CreateAsync(secret, cancellationToken)
                    : client.UpdateAsync(secret, cancellationToken)
            );
            _unsaved.Remove(wanted.Name);
            _reported.Remove(wanted.Name);
            events.Event(
                wanted.User,
                "Normal",
                "CertificateIssued",
                $"Secret {wanted.Name.Name} has a new certificate"
            );
        }
        catch (ApiException error)
        {
            Report(wanted, $"it is issued, but cannot be stored: {error.Message}");
        }
    }

    private void Report(WantedCertificate wanted, string problem)
    {
        if (
            _reported.TryGetValue(wanted.Name, out var last)
            && last.Problem == problem
            && time.GetElapsedTime(last.At) < s_reminder
        )
        {
            return;
        }

        _reported[wanted.Name] = (problem, time.GetTimestamp());
        events.Event(wanted.User, "Warning", "CertificateFailing", $"Certificate {wanted.Name.Name}: {problem}");
    }
}
