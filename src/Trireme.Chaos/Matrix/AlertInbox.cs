using System.Collections.Concurrent;
using System.Net;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Chaos.Faults;
using Trireme.Chaos.Faults.Situations;
using Trireme.Cluster;
using Trireme.Component.Lifetime;
using Trireme.Lab;

namespace Trireme.Chaos.Matrix;

/// <summary>The lab's notification webhook during a run, so that only delivered alerts count.</summary>
internal sealed class AlertInbox(SituationContext context)
{
    private const string UrlPath = "/trireme-chaos-matrix";

    private readonly ConcurrentQueue<(DateTimeOffset Time, string Name, string Text)> _received = [];
    private readonly ConcurrentDictionary<string, string> _firing = [];

    public IEnumerable<string> Firing => _firing.Values;

    public IEnumerable<Signal> Since(DateTimeOffset start) =>
        from alert in _received
        where alert.Time >= start
        select new Signal(Math.Round((alert.Time - start).TotalSeconds, 1), Signal.Alert, alert.Name, alert.Text);

    /// <summary>Refuses a lab whose alerts would reach a user's receiver. One left by a killed run is replaced.</summary>
    public void RequireNoReceiver()
    {
        var config = MachineConfig.TryLoad(context.DirectoryOf(context.Servers[0]));
        var hasWebhook = config?.NotifyWebhook?.EndsWith(UrlPath, StringComparison.Ordinal) == false;
        if (hasWebhook || (config?.NotifyAlertmanager ?? config?.NotifyEmail ?? config?.NotifyFormat) is not null)
        {
            throw new LabException(
                "the matrix receives the lab's notifications: unset notifyWebhook, notifyFormat, notifyEmail and notifyAlertmanager"
            );
        }
    }

    /// <summary>Receives until the undo.</summary>
    public async Task OpenAsync(Strike setup, CancellationToken stop)
    {
        var address = IPAddress.Parse(context.Lab.Spec.Addresses.Host);
        var builder = Listening.CreateBuilder(NullLoggerFactory.Instance, context.Time);
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(address, 0));
        var app = builder.Build();
        setup.OnUndo(() => app.DisposeAsync().AsTask());
        app.Run(ReceiveAsync);
        await app.ListenAsync(stop);

        // The servers finish a rollout without the command, so cancelling it would only make the undo collide.
        setup.OnUndo(() => RunAsync("", "config", "unset", "notifyWebhook"));
        await RunAsync(app.Urls.Single() + UrlPath, "config", "set", "--from-file", "notifyWebhook=-");
        await RunAsync("", "notifications", "test");
    }

    private Task<string> RunAsync(string input, params string[] arguments) =>
        context.ShellAsync(
            context.Servers[0],
            "input=$1; shift; echo \"$input\" | timeout 180 \"$@\"",
            CancellationToken.None,
            [input, .. context.Command(context.Servers[0], arguments)]
        );

    private async Task ReceiveAsync(HttpContext http)
    {
        var body = await JsonNode.ParseAsync(http.Request.Body, cancellationToken: http.RequestAborted);
        foreach (var alert in body?["alerts"]?.AsArray() ?? [])
        {
            var name = $"{alert?["labels"]?["alertname"]}";
            var key = $"{alert?["fingerprint"]}";
            if ((string?)alert?["status"] == "resolved")
            {
                _firing.TryRemove(key, out _);
            }
            else if (name != "TriremeTest")
            {
                _firing[key] = name;
                _received.Enqueue((context.Time.GetUtcNow(), name, $"{name}: {alert?["annotations"]?["description"]}"));
            }
        }
    }
}
