using Trireme.Api.Corefiles;
using Trireme.Dns.Wire;

namespace Trireme.Dns.Plugins.Settings;

/// <summary>Looks up another name, and answers under the name that was asked: resolvers discard any other.</summary>
internal sealed class RewritePlugin(IReadOnlyList<NameRewrite> rules) : IDnsPlugin
{
    public ValueTask ServeAsync(DnsExchange exchange, ChainNext next, CancellationToken cancellationToken)
    {
        if (rules.Count == 0 || Rewrite(DnsName.FromWire(exchange.Request.Name).ToString()) is not { } rewritten)
        {
            return next.ServeAsync(exchange, cancellationToken);
        }

        if (DnsName.TryParse(rewritten, out var target))
        {
            return ResolveAsync(exchange, target, next, cancellationToken);
        }

        exchange.Fail(Rcode.ServerFailure);
        return ValueTask.CompletedTask;
    }

    private static async ValueTask ResolveAsync(
        DnsExchange exchange,
        DnsName target,
        ChainNext next,
        CancellationToken cancellationToken
    )
    {
        var asked = DnsName.FromWire(exchange.Request.Name);
        var result = await next.ResolveAsync(exchange.Request, target, exchange.Request.Type, cancellationToken);
        exchange.Rcode = result.Rcode;
        exchange.IsAuthoritative = result.IsAuthoritative;
        exchange.IsTruncated = result.IsTruncated;
        exchange.Answers.AddRange(
            result.Answers.Select(r => r.Name == target ? new DnsRecord(asked, r.Type, r.Ttl, r.Data) : r)
        );
        exchange.Authority.AddRange(result.Authority);
        exchange.Additional.AddRange(result.Additional);
    }

    private string? Rewrite(string name)
    {
        string? rewritten = null;
        foreach (var rule in rules)
        {
            if (rule.Apply(rewritten ?? name) is { } result)
            {
                rewritten = result;
                if (!rule.Continues || result.Length > DnsName.MaxLength)
                {
                    break;
                }
            }
        }

        return rewritten;
    }
}
