using System.Globalization;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Simulation.Engine;

namespace Trireme.Simulation.Scenarios;

/// <summary>Writers count up, relabel and delete a few ConfigMaps through all servers, while watchers, readers and informers follow, some with a selector.</summary>
/// <remarks>
/// Holds, against the store's own history: no update is lost, and what is acknowledged is stored; a list, in pages too, is the state at its revision; a confirmed
/// read is not older than its beginning; a watch brings exactly the next change, and a bookmark passes over none; an informer never goes back; all catch up in the end.
/// </remarks>
internal sealed class Caches(World world, ControlPlane plane)
{
    private const string Namespace = "default";
    private const string Chosen = "side=left";

    private static readonly string[] s_names = ["a", "b", "c", "d", "e"];

    private readonly List<(long Revision, string Name, ConfigMap? Before, ConfigMap? After)> _history = [];

    // By the name of a daemon: what it still lacks, or null.
    private readonly Dictionary<string, Func<string?>> _followers = [];
    private bool _isOver;

    public async Task RunAsync()
    {
        plane.Store.OnChange<ConfigMap>((before, after, revision) =>
        {
            if ((after ?? before)!.Metadata is { Namespace: Namespace, Name: { } name })
            {
                _history.Add((revision, name, before, after));
                world.Demand(after is null || Count(after) == (before is null ? 0 : Count(before) + 1), $"an update of {name} is lost at revision {revision}");
            }
        });
        plane.Nemesis.Start("writer", 3, WriteAsync);
        plane.Nemesis.Start("reader", 1, ReadAsync);
        plane.Nemesis.Start("watcher", 2, WatchAsync);
        plane.Nemesis.Start("informer", 2, InformAsync);

        await plane.Nemesis.RageAsync(TimeSpan.FromSeconds(30));
        _isOver = true;
        await plane.Nemesis.AwaitAsync(
            TimeSpan.FromSeconds(30), () => _history.Count == 0 ? "nothing was written" : _followers.Values.Select(lacks => lacks()).FirstOrDefault(what => what is not null));
    }

    private static int Count(ConfigMap map) => int.Parse(map.Data!["count"], CultureInfo.InvariantCulture);

    private static long Number(string? resourceVersion) => long.Parse(resourceVersion!, CultureInfo.InvariantCulture);

    private static long RevisionOf(ConfigMap map) => Number(map.Metadata.ResourceVersion);

    private static bool Matches(ConfigMap? map, string? selector) => map is not null && (selector is null || $"side={map.Metadata.Labels!["side"]}" == selector);

    private static string Show(ConfigMap map, long revision) => $"{map.Metadata.Name}@{revision}={map.Data!["by"]}";

    private static string Show(IEnumerable<ConfigMap> maps) => string.Join(' ', maps.Select(m => Show(m, RevisionOf(m))));

    private string StateAt(long revision, string? selector, string? only = null) => string.Join(
        ' ',
        s_names.Where(name => name == (only ?? name))
            .Select(name => _history.FindLast(c => c.Name == name && c.Revision <= revision))
            .Where(c => Matches(c.After, selector))
            .Select(c => Show(c.After!, c.Revision)));

    /// <summary>The event that a watch at a revision must bring next; null when there is none yet.</summary>
    private (WatchEventType Type, string Name, long Revision)? NextAfter(long revision, string? selector) =>
        _history.Find(c => c.Revision > revision && (Matches(c.Before, selector) || Matches(c.After, selector))) is { Name: not null } next
            ? (!Matches(next.After, selector) ? WatchEventType.Deleted : Matches(next.Before, selector) ? WatchEventType.Modified : WatchEventType.Added, next.Name, next.Revision)
            : null;

    /// <summary>Does something again and again, whether or not the API refuses it.</summary>
    private async Task RepeatAsync(Process process, double longestPause, Func<IApiClient, Task> act)
    {
        var client = plane.ClientOf(process, Credentials.Admin);
        while (true)
        {
            await process.SleepAsync(0, longestPause);
            try
            {
                await act(client);
            }
            catch (Exception e) when (ControlPlane.IsRefusal(e))
            {
                // The next round looks anew.
            }
        }
    }

    private Task WriteAsync(Process process) => RepeatAsync(process, 0.5, async client =>
    {
        if (_isOver && _history.Count > 0)
        {
            return;
        }

        var name = world.OneOf(s_names);
        var old = await client.FindAsync<ConfigMap>(Namespace, name, process.Stopping);
        if (old is not null && world.Chance(0.15))
        {
            await client.DeleteAsync<ConfigMap>(Namespace, name, new DeleteRequest(PreconditionUid: old.Metadata.Uid), process.Stopping);
            world.Demand(_history.Exists(c => c.After is null && c.Before!.Metadata.Uid == old.Metadata.Uid), $"the deletion of {name} was acknowledged and is not stored");
            return;
        }

        var wanted = new ConfigMap
        {
            Metadata = new ObjectMeta { Namespace = Namespace, Name = name, ResourceVersion = old?.Metadata.ResourceVersion, Labels = new() { ["side"] = world.OneOf(["left", "right"]) } },
            Data = new() { ["count"] = $"{(old is null ? 0 : Count(old) + 1)}", ["by"] = $"{process.Name}/{world.Steps}" },
        };
        var revision = RevisionOf(await (old is null ? client.CreateAsync(wanted, process.Stopping) : client.UpdateAsync(wanted, process.Stopping)));
        world.Demand(StateAt(revision, null, name) == Show(wanted, revision), $"{Show(wanted, revision)} was acknowledged and is not stored");
    });

    private Task ReadAsync(Process process) => RepeatAsync(process, 0.5, async client =>
    {
        var began = plane.Store.Revision.Value;
        if (world.Chance(0.5))
        {
            var revision = await ListAsync(client.Confirmed(), new ListOptions { LabelSelector = world.OneOf([null, Chosen]), Limit = world.Random.Next(3) }, process.Stopping);
            world.Demand(revision >= began, $"a confirmed list that began at revision {began} is of {revision}");
            return;
        }

        var name = world.OneOf(s_names);
        var found = Show(await client.Confirmed().FindAsync<ConfigMap>(Namespace, name, process.Stopping) is { } map ? [map] : []);
        var meanwhile = _history.Select(c => c.Revision).Where(r => r > began).Prepend(began);
        world.Demand(meanwhile.Any(r => StateAt(r, null, name) == found), $"a confirmed read of {name} that began at revision {began} found \"{found}\"");
    });

    /// <summary>Lists all pages, and returns their revision.</summary>
    private async Task<long> ListAsync(IApiClient client, ListOptions options, CancellationToken cancellationToken)
    {
        var page = await client.ListAsync<ConfigMap>(Namespace, options, cancellationToken);
        var (revision, items) = (Number(page.Metadata.ResourceVersion), page.Items.ToList());
        while (page.Metadata.Continue is { Length: > 0 } token)
        {
            page = await client.ListAsync<ConfigMap>(Namespace, options with { Continue = token }, cancellationToken);
            items.AddRange(page.Items);
        }

        var truth = StateAt(revision, options.LabelSelector);
        world.Demand(Show(items) == truth, $"a list of revision {revision} has a gap or is wrong: \"{Show(items)}\" for \"{truth}\"");
        return revision;
    }

    private Task WatchAsync(Process process)
    {
        var options = new ListOptions { LabelSelector = world.OneOf([null, Chosen]) };
        long? seen = null;
        _followers[process.Name] = () => seen is { } at && NextAfter(at, options.LabelSelector) is null ? null : $"{process.Name} is still at revision {seen}";
        return RepeatAsync(process, 1, async client =>
        {
            seen ??= await ListAsync(client, options with { ResourceVersion = world.OneOf([null, "0"]) }, process.Stopping);
            try
            {
                await foreach (var (type, map) in client.WatchAsync<ConfigMap>(Namespace, options with { ResourceVersion = $"{seen}", TimeoutSeconds = world.Random.Next(1, 90) }, process.Stopping))
                {
                    var (revision, due) = (RevisionOf(map), NextAfter(seen.Value, options.LabelSelector));
                    world.Demand(
                        type == WatchEventType.Bookmark ? revision >= seen && !(due?.Revision <= revision) : due == (type, map.Metadata.Name, revision),
                        $"the watch of {process.Name} has a gap or is wrong: after revision {seen} came {type} {map.Metadata.Name} of {revision}, and due was {due}");
                    seen = revision;
                }
            }
            catch (ApiException e) when (e.IsExpired)
            {
                seen = null;
            }
        });
    }

    private Task InformAsync(Process process)
    {
        var selector = world.OneOf([null, Chosen]);
        var informers = new InformerFactory(plane.ClientOf(process, Credentials.Admin), process.Logs, process.Clock, new Random(world.Random.Next()));
        var informer = informers.Filtered<ConfigMap>(Namespace, new ListOptions { LabelSelector = selector });
        var newest = new Dictionary<string, long>();
        informer.AddEventHandler(new ResourceEventHandler<ConfigMap>(See, (_, now) => See(now)));
        _followers[process.Name] = () => Show(informer.Indexer.List().OrderBy(m => m.Metadata.Name, StringComparer.Ordinal)) is var copy && copy == StateAt(long.MaxValue, selector)
            ? null
            : $"{process.Name} has \"{copy}\" for \"{StateAt(long.MaxValue, selector)}\"";
        return informers.RunAsync(process.Stopping);

        void See(ConfigMap map)
        {
            var (name, revision) = (map.Metadata.Name!, RevisionOf(map));
            world.Demand(revision > newest.GetValueOrDefault(name), $"{process.Name} went back from revision {newest.GetValueOrDefault(name)} of {name} to {revision}");
            newest[name] = revision;
        }
    }
}
