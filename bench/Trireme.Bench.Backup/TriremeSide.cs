using System.Diagnostics;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Snapshots;

namespace Trireme.Bench.Backup;

/// <summary>The server's side in this process, with a <see cref="NodeHost"/> in another.</summary>
internal sealed class TriremeSide : IDisposable
{
    private static readonly TimeProvider s_time = TimeProvider.System;
    private static readonly TimeSpan s_freeze = TimeSpan.FromMinutes(1);

    private readonly string _root;
    private readonly Bucket _bucket;
    private readonly Process _process;
    private readonly HttpClient _http;
    private readonly NodeEndpoint _node;
    private readonly RecoveryKey _key;
    private readonly Dictionary<string, BackupName> _latest = [];

    public TriremeSide(string root, Bucket bucket)
    {
        (_root, _bucket) = (root, bucket);

        // The key decides where chunks end, so each run has another one, as restic has.
        RecoveryKey.TryParse(Random.Shared.GetHexString(64), out _key!);
        _process = Process.Start(
            new ProcessStartInfo(Environment.ProcessPath!, ["node", root])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
            }
        )!;
        var greeting = _process.StandardOutput.ReadLine()!.Split(' ');
        var handler = new SocketsHttpHandler { UseProxy = false };
        handler.SslOptions.RemoteCertificateValidationCallback = (_, certificate, _, _) =>
            certificate?.GetCertHashString() == greeting[1];
        _http = new(handler) { Timeout = Timeout.InfiniteTimeSpan };
        _node = new(
            new() { Metadata = new() { Name = "bench" } },
            new(greeting[0]),
            _http,
            new("The node", TimeSpan.FromMinutes(20), s_time)
        );
    }

    public string Prefix { get; } = $"trireme-{Environment.ProcessId}";

    public long NodePeakBytes
    {
        get
        {
            _process.Refresh();
            return _process.PeakWorkingSet64;
        }
    }

    public string PathOf(string volume) => Path.Combine(NodeHost.PathsOf(_root).LocalVolumes, volume);

    /// <summary>The steps of a local volume's backup, with the pass that would run during the freeze.</summary>
    public async Task BackUpAsync(string volume)
    {
        using var repository = OpenRepository();
        var previous = _latest.GetValueOrDefault(volume);
        var last = previous is null ? null : (await repository.ReadAsync(previous, default)).RequireManifest();
        var name = new BackupName(
            BackupName.SeriesOf(volume),
            (previous?.Taken ?? DateTimeOffset.UnixEpoch).AddHours(1)
        );
        using var chunks = await repository.OpenChunksAsync(name.Series, default);
        var capture = new LocalCapture(_node, volume, chunks, last, s_time);
        await capture.PrepareAsync(default);
        await capture.CaptureAsync(s_freeze, default);
        var data = await capture.ExportAsync(default);
        var source = new BackupSource("bench", volume, volume, $"local/{volume}", 1L << 30);
        await repository.CommitAsync(
            name,
            new(source, "", _key.Id, name.Taken, chunks.UploadedBytes, data.Layers),
            default
        );
        await capture.CleanUpAsync(isCommitted: true, isStopping: false);
        _latest[volume] = name;
    }

    public async Task RestoreAsync(string volume, string copy)
    {
        using var repository = OpenRepository();
        var manifest = (await repository.ReadAsync(_latest[volume], default)).RequireManifest();
        using var chunks = await repository.OpenChunksAsync(_latest[volume].Series, default);
        await _node.UploadAsync($"fill/{copy}", stop => FileCatalog.ReadArchiveAsync(chunks, manifest, stop), default);
    }

    public void Dispose()
    {
        _http.Dispose();
        _process.StandardInput.Close();
        _process.WaitForExit();
        _process.Dispose();
    }

    private BackupRepository OpenRepository() => new(_bucket.OpenTarget(Prefix), _key);
}
