using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.ApiServer.Requests;
using Trireme.Primitives;

namespace Trireme.ApiServer.Webhooks;

/// <summary>Says in an event, once a minute at most, that a webhook does not answer: the controllers whose writes it fails tell nobody. Thread-safe.</summary>
internal sealed class WebhookAlarm(ApiDocument configuration, Loopback loopback, TimeProvider time)
{
    private long _minute;

    public void Raise(string message)
    {
        var now = time.GetUtcNow();
        if (Interlocked.Exchange(ref _minute, now.Ticks / TimeSpan.TicksPerMinute) != now.Ticks / TimeSpan.TicksPerMinute)
        {
            _ = WriteAsync(new Event
            {
                Metadata = new() { Namespace = "default", GenerateName = "webhook-" },
                InvolvedObject = new() { ApiVersion = configuration.ApiVersion, Kind = configuration.Kind, Name = configuration.Metadata.Name, Uid = configuration.Metadata.Uid },
                Source = new() { Component = "apiserver" },
                Type = "Warning",
                Reason = "FailedCallingWebhook",
                Message = message,
                FirstTimestamp = now,
                LastTimestamp = now,
                Count = 1,
            });
        }
    }

    private async Task WriteAsync(Event alarm)
    {
        try
        {
            await loopback.CreateAsync(alarm, CancellationToken.None);
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            Volatile.Write(ref _minute, 0); // the next failure says it
        }
    }
}
