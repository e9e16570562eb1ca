using System.Text.RegularExpressions;
using Trireme.Cel.Functions;

namespace Trireme.Api.Corefiles;

/// <summary>Reads the <c>rewrite</c> directives of one ConfigMap.</summary>
internal sealed class RewriteReader(Action<Directive, string> warn)
{
    // Every node holds an automaton for each.
    private const int MaxExpressions = 50;

    private int _expressions;

    /// <summary>Null for a kind of rewrite that is not implemented.</summary>
    public NameRewrite? Read(Directive directive)
    {
        string[] words = [.. directive.Words.Skip(1), .. directive.Block.SelectMany(line => line.Words)];
        var continues = words is ["continue", ..];
        words = words is ["continue" or "stop", .. var rule] ? rule : words;
        if (words is ["type" or "class" or "edns0" or "ttl" or "cname" or "rcode", ..])
        {
            warn(directive, $"rewrite {words[0]} is not supported and is ignored");
            return null;
        }

        var (kind, from, to) = words switch
        {
            ["name", var a, var b] => ("exact", a, b),
            ["name", var how, var a, var b, .. [] or ["answer", _, ..]] => (how, a, b),
            _ => throw directive.Error("expected rewrite name [exact|prefix|suffix|substring|regex] FROM TO"),
        };
        if (words.Skip(4).Contains("value"))
        {
            warn(directive, "answer value is not supported and is ignored");
        }

        // CoreDNS ends even a prefix or a substring with a dot, so that it matches up to the end of a label.
        var (part, target) = (CorefileValues.Qualified(from), CorefileValues.Qualified(to));
        var apply = kind switch
        {
            "exact" => Exact(directive.DomainName(from), directive.DomainName(to)),
            "prefix" => name => name.StartsWith(part, StringComparison.Ordinal) ? target + name[part.Length..] : null,
            "suffix" => name => name.EndsWith(part, StringComparison.Ordinal) ? name[..^part.Length] + target : null,
            "substring" => name =>
                name.Contains(part, StringComparison.Ordinal)
                    ? name.Replace(part, target, StringComparison.Ordinal)
                    : null,
            "regex" => Expression(directive, from, target),
            _ => throw directive.Error($"cannot match {Directive.Quote(from)} by {Directive.Quote(kind)}"),
        };
        return new NameRewrite(apply, continues);
    }

    private static Func<string, string?> Exact(string from, string to) => name => name == from ? to : null;

    private Func<string, string?> Expression(Directive directive, string pattern, string to)
    {
        if (++_expressions > MaxExpressions)
        {
            throw directive.Error($"more than {MaxExpressions} regular expressions");
        }

        if (Re2.Parse(pattern)?.Regex is not { } parsed || !parsed.Options.HasFlag(RegexOptions.NonBacktracking))
        {
            throw directive.Error($"the regular expression {Directive.Quote(pattern)} is invalid or too large");
        }

        var regex = new Regex(parsed.ToString(), parsed.Options & ~RegexOptions.ExplicitCapture);
        var replacement = regex
            .GetGroupNumbers()
            .Aggregate(to.Replace("$", "$$", StringComparison.Ordinal), (text, group) =>
                text.Replace($"{{{group}}}", $"${{{group}}}", StringComparison.Ordinal)
            );
        return replacement.AsSpan().Count('{') == replacement.AsSpan().Count("${")
            ? name => regex.Match(name) is { Success: true } match ? match.Result(replacement) : null
            : throw directive.Error($"{Directive.Quote(to)} names a group that the expression does not have");
    }
}
