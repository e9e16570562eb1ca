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
    [InlineData("'%.1e %.0e'.format([1250.5, 0.002]) == '1.250500×10⁰³ 2.000000×10⁻⁰³'")]
    [InlineData("google.protobuf.Int64Value{value: 2} + 1 == 3 && google.protobuf.Value{string_value: 'a'} == 'a' && google.protobuf.Value{} == null")]
    public void Libraries_answer_as_those_of_Go(string expression) => Assert.Equal("true", Evaluate(expression).ToString());

    [Fact]
    public void An_error_points_at_its_place() =>
        Assert.Equal("ERROR: <input>:2:3: found no matching overload for '_==_' applied to '(int, string)'\n | 1 == 'a'\n | ..^", s_kubernetes.Compile("true &&\n1 == 'a'").Error);

    [Theory]
    [InlineData("a + b", "1:1: undeclared reference to 'a'", "1:5: undeclared reference to 'b'")]
    [InlineData("f(a.b.c)", "1:2: undeclared reference to 'f'", "1:3: undeclared reference to 'a'")]
    [InlineData("[1].all(x, 1) && x", "1:12: expected type 'bool'", "1:18: undeclared reference to 'x'")]
    [InlineData("1/é", "1:3: Syntax error: token recognition error at: 'é'\n | 1/é\n | ..＾", "1:4: Syntax error: mismatched input '<EOF>'")]
    [InlineData("1 😀", "1:3: Syntax error: token recognition error at: '😀'")]
    [InlineData("google.protobuf.Value{bool_value: 1}", "1:33: expected type of field 'bool_value' is 'bool'")]
    public void Every_error_is_told_once(string source, params string[] starts)
    {
        var errors = s_kubernetes.Compile(source).Error!.Split("ERROR: <input>:")[1..];

        Assert.Equal(starts, errors.Select((error, i) => error[..Math.Min(error.Length, starts.ElementAtOrDefault(i)?.Length ?? error.Length)]));
    }

    [Theory]
    [InlineData("# ")]
    [InlineData("a || ")]
    public void Errors_without_end_are_not_all_told(string repeated) =>
        Assert.Equal(CelException.MostTold + 1, s_kubernetes.Compile(string.Concat(Enumerable.Repeat(repeated, 9000)) + "true").Error!.Split('\n').Length);

    [Fact]
    public void No_mixture_of_expressions_throws()
    {
        var random = new Random(1);
        var expressions = SpecificationTests.Cases.Select(c => Lexer.Split((string)c["expr"]!, []).SkipLast(1).ToList()).ToList();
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
