using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Timeline;
using Trireme.Client;
using Trireme.Client.Informers;

namespace Trireme.Controllers.Timeline;

/// <summary>Notes changes to the data of the ConfigMaps and Secrets that workloads use.</summary>
internal sealed class ConfigObserver(Observations observations, WorkloadLookup workloads)
{
    private const string Fields = "metadata{name namespace uid resourceVersion} data";

    /// <summary>These kinds have no generation. The cache keeps a hash of the data as one, and drops the data.</summary>
    public static IReadOnlyDictionary<Type, Projection> Projections { get; } =
        new Dictionary<Type, Projection>
        {
            [typeof(ConfigMap)] = Projection
                .Parse(Fields + " binaryData")
                .Then<ConfigMap>(map =>
                {
                    map.Metadata.Generation =
                        Hash(map.BinaryData)
                        + (map.Data ?? []).Sum(pair => (long)HashCode.Combine(pair.Key, pair.Value));
                    (map.Data, map.BinaryData) = (null, null);
                }),
            [typeof(Secret)] = Projection
                .Parse(Fields)
                .Then<Secret>(secret =>
                {
                    secret.Metadata.Generation = Hash(secret.Data);
                    secret.Data = null;
                }),
        };

    /// <param name="informers">Must use <see cref="Projections"/>.</param>
    public void Watch(IInformerFactory informers)
    {
        Watch(informers.For<ConfigMap>());

        // Helm's records are large, and no pod uses them.
        Watch(informers.Filtered<Secret>(null, new ListOptions { FieldSelector = "type!=helm.sh/release.v1" }));
    }

    private static long Hash(Dictionary<string, byte[]>? data) =>
        (data ?? []).Sum(pair =>
        {
            var hash = new HashCode();
            hash.Add(pair.Key);
            hash.AddBytes(pair.Value);
            return (long)hash.ToHashCode();
        });

    private void Watch<T>(ISharedInformer<T> informer)
        where T : class, IKubernetesObject<T>
    {
        informer.AddEventHandler(new(config => Note(config, "Created"), Updated, config => Note(config, "Deleted")));

        void Updated(T old, T config)
        {
            if (old.Metadata.Generation != config.Metadata.Generation)
            {
                Note(config, "DataChanged");
            }
        }

        void Note(T config, string reason)
        {
            var subject = WorkloadLookup.SubjectOf(config);
            var isTimeline = subject is { Namespace: TimelineRecord.Namespace, Name: TimelineRecord.Name };
            if (informer.HasSynced && !isTimeline && workloads.UsersOf(subject) is { } users)
            {
                var id = config.Metadata.ResourceVersion ?? "";
                observations.Add(
                    new(observations.Now, TimelineEntry.Change, subject, reason, "", id) { Affects = users }
                );
            }
        }
    }
}
