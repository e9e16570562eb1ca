using System.Text;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Certificates.V1beta1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Selectors;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Component.Checkpoints;

namespace Trireme.Kubelet.Volumes.Certificates;

/// <summary>The content of <c>clusterTrustBundle</c> volume sources (KEP-3257). Watches only while a pod has one.</summary>
internal sealed class TrustBundles(
    IApiClient client,
    CheckpointStore checkpoints,
    TimeProvider time,
    ILoggerFactory loggers,
    Action<string> wakePod
) : IDisposable
{
    private const string Folder = "trust-bundles";

    private readonly Lock _lock = new();
    private readonly HashSet<string> _pods = [];
    private Watch? _watch;

    /// <summary>The PEM file of the source at an index of a projected volume; the last one if the API is down.</summary>
    /// <exception cref="VolumeException">No bundle matches a required source, or none was ever read.</exception>
    public async Task<byte[]> GetAsync(Pod pod, Volume volume, int index, CancellationToken cancellationToken)
    {
        Watch watch;
        lock (_lock)
        {
            _pods.Add(pod.Uid());
            watch = _watch ??= new(new InformerFactory(client, loggers, time), time, WakePods);
        }

        await watch.FirstAttempt.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
        var file = Path.Combine(Folder, pod.Uid(), $"{volume.Name}.{index}.pem");
        var saved = checkpoints.Load(file);
        if (!watch.Informer.HasSynced)
        {
            return saved
                ?? throw new VolumeException(
                    "cannot list ClusterTrustBundles: the API is unreachable or the feature gate is off"
                );
        }

        var bundles = Select(watch.Informer.Indexer, volume.Projected!.Sources![index].ClusterTrustBundle!);
        var anchors = bundles.SelectMany(bundle => PemBlocks.Of(bundle.Spec?.TrustBundle));
        var content = Encoding.UTF8.GetBytes(string.Concat(anchors.Distinct().Order(StringComparer.Ordinal)));
        if (saved is null || !saved.SequenceEqual(content))
        {
            checkpoints.TrySave(file, content);
        }

        return content;
    }

    public void Release(string podUid)
    {
        Watch? unused = null;
        lock (_lock)
        {
            if (_pods.Remove(podUid) && _pods.Count == 0)
            {
                (unused, _watch) = (_watch, null);
            }
        }

        unused?.Dispose();
        checkpoints.Delete(Path.Combine(Folder, podUid));
    }

    public void Dispose() => _watch?.Dispose();

    private static List<ClusterTrustBundle> Select(
        IIndexer<ClusterTrustBundle> all,
        ClusterTrustBundleProjection source
    )
    {
        var labels = LabelRequirements.Of(source.LabelSelector);
        List<ClusterTrustBundle> selected = [.. all.List().Where(Matches)];
        if (selected.Count == 0 && source.Optional != true)
        {
            throw new VolumeException(
                source.Name is null
                    ? $"no ClusterTrustBundle of signer \"{source.SignerName}\" matches the labelSelector"
                    : $"clustertrustbundle \"{source.Name}\" not found"
            );
        }

        return selected;

        bool Matches(ClusterTrustBundle bundle) =>
            source.Name is null
                ? bundle.Spec?.SignerName == source.SignerName && labels.Matches(bundle.Metadata.Labels)
                : bundle.Metadata.Name == source.Name;
    }

    private void WakePods()
    {
        List<string> pods;
        lock (_lock)
        {
            pods = [.. _pods];
        }

        pods.ForEach(wakePod);
    }

    private sealed class Watch : IDisposable
    {
        private readonly CancellationTokenSource _stop = new();

        public Watch(InformerFactory informers, TimeProvider time, Action changed)
        {
            var stopped = _stop.Token;
            Informer = informers.For<ClusterTrustBundle>();
            Informer.AddEventHandler(ResourceEventHandler.When<ClusterTrustBundle>(_ => true, changed));
            _ = Task.Run(() => informers.RunAsync(stopped), stopped);
            FirstAttempt = Informer.WaitForSyncAsync(stopped).WaitAsync(TimeSpan.FromSeconds(3), time, stopped);
        }

        public ISharedInformer<ClusterTrustBundle> Informer { get; }

        /// <summary>One deadline for all sources, so that an outage does not delay a pod once for each.</summary>
        public Task FirstAttempt { get; }

        public void Dispose()
        {
            _stop.Cancel();
            _stop.Dispose();
        }
    }
}
