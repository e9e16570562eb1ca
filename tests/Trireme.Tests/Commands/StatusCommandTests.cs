using Spectre.Console;
using Trireme.Cluster.Reporting;
using Trireme.Commands.Diagnostics;

namespace Trireme.Tests.Commands;

public sealed class StatusCommandTests
{
    [Theory]
    [InlineData("3.6.0", false)]
    [InlineData("", true)]
    public void Recovery_is_suggested_only_when_most_members_are_silent(string versionOfSecond, bool isSuggested)
    {
        var members = new[] { "3.6.0", versionOfSecond, "" }.Select(v => new MemberStatus("", "", "", false, false, false, [], v, 0));

        Assert.Equal(isSuggested, StatusCommand.NoQuorum(new(3, 0, 2, -2, ""), members).Contains("recover", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_problem_of_a_node_is_a_field_and_a_warning()
    {
        await using var api = new TestKit.Client.TestApi();
        api.Seed(new Api.Models.Core.V1.Node
        {
            Metadata = new() { Name = "a" },
            Status = new() { Conditions = [new() { Type = "DiskProblem", Status = "True", Reason = "Hung", Message = "m" }] },
        });

        var stoppedClock = new Microsoft.Extensions.Time.Testing.FakeTimeProvider();
        var status = await new ClusterStatusReader(api, null, stoppedClock).ReadAsync(TestContext.Current.CancellationToken);

        Assert.Equal("Hung", status.Nodes.Single().Problems.Single().Reason);
        Assert.Contains("node a reports DiskProblem (Hung): m", status.Warnings);
    }

    [Theory]
    [InlineData(true, true, 0, "[green]yes[/]")]
    [InlineData(true, true, 2, "[yellow]yes, but 2 workloads would stay down[/]")]
    [InlineData(true, false, 0, "[red]no[/]")]
    [InlineData(true, null, 0, "?")]
    [InlineData(false, null, 0, "[red]no[/]")]
    public void Etcd_alone_never_says_that_a_zone_can_be_lost(bool keepsQuorum, bool? canBeLost, int stayDown, string answer)
    {
        var status = new ClusterStatus { Tolerances = [new("zone", "a", canBeLost, [], new string[stayDown])] };

        Assert.Equal(answer, StatusTolerances.AnswerFor(new("a", 1, 1, keepsQuorum), status));
    }

    [Fact]
    public void Addresses_of_IPv6_and_what_nodes_say_of_themselves_are_not_taken_for_markup()
    {
        using var text = new StringWriter();
        var console = AnsiConsole.Create(new AnsiConsoleSettings { Out = new AnsiConsoleOutput(text), Ansi = AnsiSupport.No });
        console.Profile.Width = 200;

        StatusCommand.Write(console, new ClusterStatus
        {
            Quorum = new(1, 1, 1, 0, "can lose none"),
            Members = [new("a-1", "a", "1", true, true, false, ["https://[2001:db8::1]:2380"], "3.5.30", 1024)],
            ApiServers = [new("[2001:db8::1]:6443", true, null)],
            Nodes = [new("a", "", true, true, "2001:db8::1", "v1[odd]", false)],
        });

        Assert.All(["[2001:db8::1]:2380", "[2001:db8::1]:6443", "v1[odd]"], part => Assert.Contains(part, text.ToString(), StringComparison.Ordinal));
    }
}
