using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Api.Corefiles;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Primitives;

namespace Trireme.Dns.Plugins.Settings;

/// <summary>The last valid content of one ConfigMap. It is kept on disk for a restart without the API.</summary>
internal sealed class SettingsSource(
    string name,
    IInformerFactory informers,
    IEventRecorder? events,
    string? directory,
    ILogger logger
)
{
    private readonly string? _file = directory is null ? null : Path.Combine(directory, $"{name}.json");
    private byte[]? _applied;
    private ConfigMap? _seen;

    public ISharedInformer<ConfigMap> Informer { get; } =
        informers.Filtered<ConfigMap>(DnsSettings.Namespace, new() { FieldSelector = $"metadata.name={name}" });

    public IReadOnlyList<ServerBlock> Blocks { get; private set; } = [];

    /// <summary>Whether the disk or the API has been heard.</summary>
    public bool IsKnown => _applied is not null || _seen is not null;

    /// <summary>Whether the disk is behind, because a write failed.</summary>
    public bool IsUnsaved { get; private set; }

    public void Restore()
    {
        try
        {
            if (File.Exists(_file))
            {
                var json = File.ReadAllBytes(_file);
                (Blocks, _applied) = (DnsSettings.Parse(ModelJson.Read<ConfigMap>(json).Data).Blocks, json);
            }
        }
        catch (Exception e)
            when (e
                    is IOException
                        or UnauthorizedAccessException
                        or JsonException
                        or FormatException
                        or InvalidOperationException
            )
        {
            logger.LogWarning("Failed to restore DNS settings from {File}: {Reason}", _file, e.Message);
        }
    }

    /// <summary>Reads the informer's copy. True if <see cref="Blocks"/> have changed.</summary>
    public bool Update()
    {
        if (!Informer.HasSynced)
        {
            return false;
        }

        var map = Informer.Indexer.Get(DnsSettings.Namespace, name) ?? new ConfigMap();
        var json = ModelJson.ToUtf8(new ConfigMap { Data = map.Data });
        var isSame = ReferenceEquals(map, _seen) || json.AsSpan().SequenceEqual(_applied);
        _seen = map;
        if (isSame)
        {
            return false;
        }

        try
        {
            var settings = DnsSettings.Parse(map.Data);
            (Blocks, _applied, IsUnsaved) = (settings.Blocks, json, _file is not null);
            if (settings.Warnings.Count > 0)
            {
                Warn(map, "DNSSettingsWarning", string.Join("; ", settings.Warnings));
            }

            return true;
        }
        catch (FormatException e)
        {
            Warn(map, "InvalidDNSSettings", $"The previous settings stay in use: {e.Message}");
            return false;
        }
    }

    public void Save()
    {
        if (!IsUnsaved)
        {
            return;
        }

        try
        {
            AtomicFile.Write(_file!, _applied, durable: true);
            IsUnsaved = false;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            logger.LogWarning("Failed to save DNS settings to {File}: {Reason}", _file, e.Message);
        }
    }

    private void Warn(ConfigMap map, string reason, string message)
    {
        logger.LogWarning("ConfigMap {Name}: {Message}", name, message);
        events?.Event(map, "Warning", reason, message);
    }
}
