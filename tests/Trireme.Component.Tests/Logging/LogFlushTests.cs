using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Trireme.Component.Logging;

namespace Trireme.Component.Tests.Logging;

public sealed class LogFlushTests
{
    // The provider closes its stream after it has drained its queue.
    [Fact]
    public void Disposing_the_factory_disposes_the_provider()
    {
        using var output = new MemoryStream();
        using (var factory = ComponentLogging.Create(LogLevel.Information, new FakeTimeProvider(), () => output))
        {
            factory.CreateLogger("Test").LogWarning("Exiting");
            Assert.True(output.CanWrite);
        }

        Assert.False(output.CanWrite);
    }
}
