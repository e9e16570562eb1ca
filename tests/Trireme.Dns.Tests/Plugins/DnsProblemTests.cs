using Trireme.Api;
using Trireme.Dns.Wire;

namespace Trireme.Dns.Tests.Plugins;

public sealed class DnsProblemTests
{
    private readonly FakeUpstream _upstream = new();
    private readonly DnsFixture _dns;

    public DnsProblemTests() => _dns = new DnsFixture(_upstream);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Upstreams_that_keep_failing_are_named_until_they_answer(bool isSilent)
    {
        var working = _upstream.Answer;
        await AskAsync("good");
        (_upstream.Answer, _upstream.Rcode) = (isSilent ? null : working, Rcode.ServerFailure);

        await AskAsync("a");
        Assert.Null(_dns.Plugins.FindProblem());
        await AskAsync("b", "c");

        var problem = _dns.Plugins.FindProblem();
        Assert.Equal((NodeProblems.Dns, NodeProblems.DependencyFailing), (problem?.Type, problem?.Reason));
        Assert.Contains("192.0.2.1:53", problem!.Message, StringComparison.Ordinal);

        (_upstream.Answer, _upstream.Rcode) = (working, Rcode.NoError);
        await AskAsync("d");
        Assert.Null(_dns.Plugins.FindProblem());
    }

    [Fact]
    public async Task One_broken_name_is_no_problem_of_the_node()
    {
        await AskAsync("good");
        _upstream.Rcode = Rcode.ServerFailure;

        await AskAsync("a", "a", "a", "a");

        Assert.Null(_dns.Plugins.FindProblem());
    }

    [Fact]
    public async Task An_offline_cluster_reports_nothing()
    {
        _upstream.Answer = null;

        await AskAsync("a", "b", "c", "d");

        Assert.Null(_dns.Plugins.FindProblem());
    }

    private async Task AskAsync(params string[] hosts)
    {
        foreach (var host in hosts)
        {
            await _dns.AskAsync($"{host}.example.com");
            _dns.Time.Advance(TimeSpan.FromSeconds(6));
        }
    }
}
