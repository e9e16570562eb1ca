using Trireme.Cel.Functions;
using Trireme.Cel.Syntax;
using Trireme.Cel.Values;

namespace Trireme.Cel.Tests;

/// <summary>Expressions are written by strangers.</summary>
public sealed class LimitTests
{
    private static readonly CelEnvironment s_kubernetes = new(new Library());

    [Theory]
    [InlineData("['a']", ".map(x, x + x)", 60, "")]
    [InlineData("[[1]]", ".map(x, x + x)", 60, "")]
    [InlineData("['aaaaaaaaaa']", ".map(x, x.replace('a', x))", 9, "")]
    [InlineData("[dyn(1)]", ".map(x, dyn([x, x]))", 60, ".all(x, x == x)")]
    [InlineData("[dyn([])]", ".map(x, dyn([x, x]))", 60, ".flatten(99)")]
    [InlineData("[dyn(1)]", ".map(x, dyn([x, x]))", 60, ".map(x, '%s'.format([x]))")]
    [InlineData("[1]", ".map(x, {x: x})", 60, "")]
    [InlineData("lists.range(9999999999)", "", 0, "")]
    [InlineData("lists.range(9999).all(i, 'a'.matches('a' + string(i)) || true)", "", 0, "")]
    [InlineData("lists.range(999).all(a, lists.range(999).all(b, true)) || true", "", 0, "")]
    [InlineData("", "(", 9000, "1")]
    [InlineData("1", " + 1", 9000, "")]
    public void What_would_take_all_time_memory_or_stack_is_an_error(string start, string repeated, int times, string end) =>
        Assert.Matches("limit exceeded|too complex", Evaluate(start + string.Concat(Enumerable.Repeat(repeated, times)) + end).ToString());

    [Theory]
    [InlineData(@"!'a\n'.matches('^a$') && 'a\nb'.matches('(?m)^a$') && !'٣'.matches(r'\d') && '😀'.matches('^.$')")]
    [InlineData(@"'a-b_'.matches(r'^[\w-.]+\_$') && 'aB'.matches('^(?P<n>[[:lower:]])(?i:b)$') && '['.matches('[a[]') && 'a.'.matches(r'\Qa.\E')")]
    [InlineData("!'aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa!'.matches('^(a+)+$')")]
    [InlineData("url('https://a@b@[::1]:80/c d?x=1').getHostname() == '::1' && url('/c d').getEscapedPath() == '/c%20d' && !isURL('a/b') && !isURL('https://a:b:c')")]
    [InlineData("semver('1.0.0-2').isLessThan(semver('1.0.0-11')) && semver('1.0.0-a').isLessThan(semver('1.0.0')) && !isSemver('01.0.0') && isSemver('v01', true)")]
    [InlineData("[3, 1, 2].sortBy(x, -x) == [3, 2, 1] && '%s'.format([['a']]) == '[\"a\"]' && !isIP('010.0.0.1')")]
    public void Libraries_answer_as_those_of_Go(string expression) => Assert.Equal("true", Evaluate(expression).ToString());

    [Fact]
    public void An_error_points_at_its_place() =>
        Assert.Equal("ERROR: <input>:2:3: found no matching overload for '_==_' applied to '(int, string)'\n | 1 == 'a'\n | ..^", s_kubernetes.Compile("true &&\n1 == 'a'").Error);

    [Fact]
    public void No_mixture_of_expressions_throws()
    {
        var random = new Random(1);
        var expressions = SpecificationTests.Cases.Select(c => Lexer.Split((string)c["expr"]!).SkipLast(1).ToList()).ToList();
        var alike = expressions.SelectMany(e => e).DistinctBy(t => t.Text).GroupBy(Sort).ToDictionary(g => g.Key, g => g.ToArray());
        for (var run = 0; run < 60_000; run++)
        {
            var source = string.Join(' ', expressions[random.Next(expressions.Count)].Select(t => (random.Next(Sort(t) == 0 ? 40 : 4) == 0 ? random.GetItems(alike[Sort(t)], 1)[0] : t).Text));
            var thrown = Record.Exception(() => (s_kubernetes with { IsChecked = run % 2 == 0 }).Compile(source).Evaluate(new CostBudget(10_000)));
            Assert.True(thrown is null, $"{source}: {thrown}");
        }

        static int Sort(Token token) => token.IsName ? 1 : token.IsNumber || token.Quoted is not null ? 2 : 0;
    }

    private static Value Evaluate(string source) => s_kubernetes.Compile(source).Evaluate(new CostBudget(long.MaxValue));
}
