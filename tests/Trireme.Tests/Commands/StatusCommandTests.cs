using Spectre.Console;
using Trireme.Cluster.Reporting;
using Trireme.Commands;

namespace Trireme.Tests.Commands;

public sealed class StatusCommandTests
{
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
