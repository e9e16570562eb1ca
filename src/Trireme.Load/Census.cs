using System.Runtime.InteropServices;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Client;
using Trireme.Client.Informers;

namespace Trireme.Load;

/// <summary>Follows a run's pods and the simulated nodes, and counts: no question to it looks at all pods. Thread-safe.</summary>
internal sealed class Census
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, int> _all = [];
    private readonly Dictionary<(string App, string Version), int> _ready = [];
    private readonly Dictionary<string, long> _starting = [];
    private readonly HashSet<string> _lost = [];
    private readonly Stopwatches _watches;
    private readonly TimeProvider _time;

    public Census(IInformerFactory informers, Stopwatches watches, TimeProvider time)
    {
        (_watches, _time) = (watches, time);
        Pods = informers.Filtered<Pod>(null, new ListOptions { LabelSelector = App.RunLabel });
        Nodes = informers.Filtered<Node>(null, new ListOptions { LabelSelector = $"{WellKnownLabels.Simulated}=true" });
        Namespaces = informers.Filtered<Namespace>(null, new ListOptions { LabelSelector = App.RunLabel });
        Pods.AddEventHandler(new ResourceEventHandler<Pod>(pod => Count(null, pod), Count, pod => Count(pod, null)));
        Nodes.AddEventHandler(new ResourceEventHandler<Node>(null, (before, node) =>
        {
            lock (_lock)
            {
                _ = before.IsReady() && !node.IsReady() && _lost.Add(node.Metadata.Name!);
            }
        }));
    }

    /// <summary>What its informers need.</summary>
    public static IReadOnlyDictionary<Type, Projection> Projections { get; } = new Dictionary<Type, Projection>
    {
        [typeof(Node)] = Projection.Parse("metadata{name uid resourceVersion} status{conditions[]{type status}}"),
        [typeof(Pod)] = Projection.Parse(
            $"metadata{{name namespace uid resourceVersion deletionTimestamp labels{{{App.NameLabel} {App.VersionLabel} {Probes.NumberLabel}}}}} status{{conditions[]{{type status}}}}"),
    };

    public ISharedInformer<Pod> Pods { get; }

    public ISharedInformer<Node> Nodes { get; }

    public ISharedInformer<Namespace> Namespaces { get; }

    /// <summary>Pods that are there, those that are ready and stay, and those that have ever become ready.</summary>
    public (int All, int Ready, int Started) Totals
    {
        get
        {
            lock (_lock)
            {
                return field;
            }
        }

        private set;
    }

    /// <summary>Whether a pod is one of a Deployment's, ready, and not on its way out.</summary>
    public static bool Serves(Pod pod) => pod.IsReady() && pod.Metadata.DeletionTimestamp is null;

    /// <summary>Whether it has its replicas, all ready and of its version, and no other pod.</summary>
    public bool IsSettled(App app)
    {
        lock (_lock)
        {
            return _all.GetValueOrDefault(app.Name) == app.Replicas && _ready.GetValueOrDefault((app.Name, app.Version)) == app.Replicas;
        }
    }

    /// <summary>How many nodes have been seen to go from ready to not ready, beside these.</summary>
    public int LostBeside(IEnumerable<string> excused)
    {
        lock (_lock)
        {
            return _lost.Except(excused).Count();
        }
    }

    private void Count(Pod? before, Pod? after)
    {
        lock (_lock)
        {
            Add(before, -1);
            Add(after, 1);
            if (before is not null && before.Metadata.Uid != after?.Metadata.Uid)
            {
                _starting.Remove(before.Metadata.Uid!);
            }

            if (after?.Metadata.Labels?.GetValueOrDefault(App.NameLabel) is null)
            {
                return;
            }

            if (before?.Metadata.Uid != after.Metadata.Uid!)
            {
                _starting[after.Metadata.Uid!] = _time.GetTimestamp();
            }

            if (Serves(after) && _starting.Remove(after.Metadata.Uid!, out var seen))
            {
                Totals = Totals with { Started = Totals.Started + 1 };
                _watches.Note(Objective.PodStart, seen);
            }
        }
    }

    private void Add(Pod? pod, int one)
    {
        if (pod?.Metadata.Labels is { } labels && labels.GetValueOrDefault(App.NameLabel) is { } app)
        {
            var ready = Serves(pod) ? one : 0;
            CollectionsMarshal.GetValueRefOrAddDefault(_all, app, out _) += one;
            CollectionsMarshal.GetValueRefOrAddDefault(_ready, (app, labels.GetValueOrDefault(App.VersionLabel) ?? ""), out _) += ready;
            Totals = (Totals.All + one, Totals.Ready + ready, Totals.Started);
        }
    }
}
