using Microsoft.Extensions.Logging;
using Trireme.Primitives;

namespace Trireme.Simulation.Engine;

/// <summary>What the product logs is part of the story. An error with an exception that nobody expected is a violation, even though it was caught.</summary>
internal sealed class Logs(World world) : ILoggerFactory, ILogger
{
    public ILogger CreateLogger(string categoryName) => this;

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Information;

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        if (!IsEnabled(logLevel))
        {
            return;
        }

        var message = formatter(state, exception);
        world.Tell(exception is null ? $"{logLevel}: {message}" : $"{logLevel}: {message}: {exception.Message}");
        if (logLevel >= LogLevel.Error && exception is not null && !ExpectedFailure.Is(exception))
        {
            world.Fail($"an error was logged: {message}: {exception}");
        }
    }

    public void Dispose()
    {
        // Nothing is held.
    }
}
