namespace Trireme.Cluster.Backups;

/// <summary>Captures a local volume, which has no snapshots.</summary>
/// <remarks>
/// The files are uploaded while the pods run. The node then copies aside what has changed since, while they are frozen.
/// </remarks>
internal sealed class LocalCapture(
    NodeEndpoint node,
    string volume,
    ChunkStore chunks,
    BackupManifest? last,
    TimeProvider time
) : IVolumeCapture
{
    private const int MaxPasses = 3;

    // Little changes during such a pass, so the freeze has little to copy.
    private static readonly TimeSpan s_shortPass = TimeSpan.FromSeconds(5);

    private FileCatalog _catalog = new(chunks);
    private bool _isIncremental;
    private Stream? _spooled;

    public async Task PrepareAsync(CancellationToken cancellationToken)
    {
        if (await node.LocateAsync(volume, cancellationToken) is (var path, Exists: false))
        {
            throw new BackupException(
                $"The node {node.Name} has no directory {path}: see 'trireme backup restore --help'"
            );
        }

        _isIncremental = last is not null && await chunks.TryBuildOnAsync(last, cancellationToken);
        _catalog = await FileCatalog.LoadAsync(chunks, _isIncremental ? last : null, cancellationToken);
        for (var (pass, duration) = (0, TimeSpan.MaxValue); pass < MaxPasses && duration > s_shortPass; pass++)
        {
            var start = time.GetTimestamp();
            await CopyAsync("?skipBusy=true", cancellationToken);
            duration = time.GetElapsedTime(start);
        }
    }

    public async Task CaptureAsync(TimeSpan? freeze, CancellationToken cancellationToken)
    {
        if (freeze is { } limit)
        {
            using var expiry = new CancellationTokenSource(limit, time);
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(expiry.Token, cancellationToken);
            try
            {
                _spooled = await node.OpenAsync($"export/{volume}?spool=true", _catalog.StampBytes(), stop.Token);
                return;
            }
            catch (Exception error)
                when (error is BackupException or OperationCanceledException
                    && !cancellationToken.IsCancellationRequested
                )
            {
                // The node lacks time or space. It thaws the pods by itself, and the backup is marked as torn.
            }
        }

        await CopyAsync("", cancellationToken);
    }

    public async Task<CapturedData> ExportAsync(CancellationToken cancellationToken)
    {
        await (_spooled is null ? Task.CompletedTask : _catalog.UpdateAsync(_spooled, cancellationToken));
        return new(await _catalog.SaveAsync(cancellationToken), _isIncremental) { ContentBytes = _catalog.Bytes };
    }

    public Task CleanUpAsync(bool isCommitted, bool isStopping) =>
        _spooled?.DisposeAsync().AsTask() ?? Task.CompletedTask;

    private async Task CopyAsync(string query, CancellationToken cancellationToken)
    {
        await using var export = await node.OpenAsync(
            $"export/{volume}{query}",
            _catalog.StampBytes(),
            cancellationToken
        );
        await _catalog.UpdateAsync(export, cancellationToken);
    }
}
