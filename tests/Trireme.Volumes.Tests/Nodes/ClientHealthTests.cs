using Microsoft.Extensions.Time.Testing;
using Trireme.Volumes.Nodes;

namespace Trireme.Volumes.Tests.Nodes;

public sealed class ClientHealthTests
{
    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData("fail fail", false)]
    [InlineData("fail fail fail", true)]
    [InlineData("fail fail start fail", false)]
    [InlineData("fail fail fail start", false)]
    [InlineData("fail wait fail wait fail wait", true)]
    [InlineData("fail fail fail wait wait", false)]
    [InlineData("freeze wait freeze wait start freeze", true)]
    [InlineData("freeze freeze freeze", false)]
    [InlineData("freeze wait freeze wait wait freeze", false)]
    public void Only_failures_that_repeat_are_a_problem(string history, bool isProblem)
    {
        var health = new ClientHealth(_time);
        foreach (var step in history.Split(' '))
        {
            Action act = step switch
            {
                "fail" => health.FailedToStart,
                "start" => health.Started,
                "freeze" => () => health.Froze(TimeSpan.FromSeconds(10)),
                _ => () => _time.Advance(TimeSpan.FromSeconds(30)),
            };
            act();
        }

        Assert.Equal(isProblem ? "ClientsFailing" : null, health.Problem?.Reason);
    }
}
