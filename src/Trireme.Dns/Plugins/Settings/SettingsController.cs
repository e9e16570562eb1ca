using Microsoft.Extensions.Logging;
using Trireme.Api.Corefiles;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Dns.Plugins.Settings;

/// <summary>Applies the saved settings when it is created, and then follows their ConfigMaps.</summary>
internal sealed class SettingsController
{
    // API servers of an earlier version do not let DNS servers read the ConfigMaps.
    private static readonly TimeSpan s_maxWait = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_saveRetry = TimeSpan.FromMinutes(1);

    private readonly SettingsPlugin _plugin;
    private readonly List<SettingsSource> _sources;
    private readonly TimeProvider _time;
    private readonly Wakeup _wakeup;
    private readonly long _started;
    private Func<CancellationToken, Task> _probes;
    private volatile bool _isKnown;

    public SettingsController(
        SettingsPlugin plugin,
        IInformerFactory informers,
        IEventRecorder? events,
        string? directory,
        TimeProvider time,
        ILogger logger
    )
    {
        (_plugin, _time, _wakeup, _started) = (plugin, time, new Wakeup(time), time.GetTimestamp());
        _sources =
        [
            .. DnsSettings.ConfigMaps.Select(name => new SettingsSource(name, informers, events, directory, logger)),
        ];
        _sources.ForEach(source => source.Restore());
        _probes = Apply();
    }

    /// <summary>False while a new server might still send the names of a stub domain to the wrong upstream.</summary>
    public bool IsReady => _isKnown || _time.GetElapsedTime(_started) > s_maxWait;

    public Task RunAsync(CancellationToken cancellationToken) =>
        Loops.RunTogetherAsync(cancellationToken, FollowAsync, stop =>
            Task.WhenAll(_sources.Select(source => SubscribeAsync(source, stop)))
        );

    private Func<CancellationToken, Task> Apply() => _plugin.Apply(_sources.SelectMany(source => source.Blocks));

    private async Task SubscribeAsync(SettingsSource source, CancellationToken cancellationToken)
    {
        await source.Informer.WaitForSyncAsync(cancellationToken);
        source.Informer.AddEventHandler(ResourceEventHandler.When<ConfigMap>(_ => true, _wakeup.Call));
        _wakeup.Call();
    }

    private async Task FollowAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            using var replaced = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            var probing = _probes(replaced.Token);
            try
            {
                await WaitForChangeAsync(cancellationToken);
                _probes = Apply();
            }
            finally
            {
                await replaced.CancelAsync();
                await probing;
            }
        }
    }

    private async Task WaitForChangeAsync(CancellationToken cancellationToken)
    {
        do
        {
            _isKnown = _sources.TrueForAll(source => source.IsKnown);
            _sources.ForEach(source => source.Save());
            await _wakeup.WaitAsync(
                _sources.Exists(source => source.IsUnsaved) ? s_saveRetry : Timeout.InfiniteTimeSpan,
                cancellationToken
            );
        } while (!_sources.ConvertAll(source => source.Update()).Contains(true));
    }
}
