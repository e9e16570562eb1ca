using Trireme.Api.Documents;
using Trireme.Cluster.Sections;

namespace Trireme.Cluster.Apply;

/// <summary>The part of a cluster file that a lab can run without reaching outside.</summary>
public sealed class Rehearsal
{
    private readonly List<string> _replaced = [];
    private readonly List<string> _leftOut = [];

    /// <param name="file">The real cluster's.</param>
    /// <param name="machines">The lab's machine for each host. A host without one is left out.</param>
    /// <param name="lab">What replaces the real cluster's resources.</param>
    public Rehearsal(ClusterFile file, IReadOnlyDictionary<string, string> machines, LabStandIns lab)
    {
        _leftOut.AddRange(
            file.Hosts.Where(host => !machines.ContainsKey(host.Name)).Select(host => $"the host {host.Name}")
        );
        _leftOut.AddRange(file.FromCluster);
        _leftOut.AddRange(file.Applications.Count == 0 ? [] : ["applications"]);
        _leftOut.AddRange(file.PublicKey is null ? [] : ["publicKey"]);
        var values = new Dictionary<string, string>();
        foreach (var (field, host, entries) in SectionTable.Group(file.Values()))
        {
            if (host is null || machines.ContainsKey(host))
            {
                foreach (var (entry, value) in Translate(field, host, entries, lab))
                {
                    values[field.KeyOf(entry, host is null ? null : machines[host])] = value;
                }
            }
        }

        var settings = values
            .Where(value => SectionTable.IsSetting(value.Key))
            .ToLookup(value => FileKey.HostOf(value.Key));
        var hosts = file
            .Hosts.Where(host => machines.ContainsKey(host.Name))
            .Select(host => new HostSpec(machines[host.Name], host.Role, new(""))
            {
                Settings = settings[machines[host.Name]]
                    .ToDictionary(own => FileKey.WithoutHost(own.Key), own => own.Value),
            });
        File = new(file.Name, "", [.. hosts])
        {
            ResetsRemovedKeys = file.ResetsRemovedKeys,
            Settings = settings[null].ToDictionary(),
            Sections = values.Where(value => !SectionTable.IsSetting(value.Key)).ToDictionary(),
        };
    }

    /// <summary>What got the lab's stand-in, for people.</summary>
    public IReadOnlyList<string> Replaced => _replaced;

    /// <summary>What the lab goes without, for people.</summary>
    public IReadOnlyList<string> LeftOut => _leftOut;

    /// <summary>The lab's file. It names no host, release or key file of the real one.</summary>
    internal ClusterFile File { get; }

    /// <summary>Makes a running lab match, as <c>cluster apply</c> would.</summary>
    /// <param name="context">The lab.</param>
    /// <param name="applySettings">Runs <c>config apply</c> with this input on a server.</param>
    /// <param name="stop">Cancels it.</param>
    /// <exception cref="PhaseException">The change is refused, or has failed.</exception>
    public async Task ApplyAsync(SectionContext context, Func<string, Task> applySettings, CancellationToken stop)
    {
        // Machines get their zones when they are set up.
        var zones = File.Hosts.Select(host => $"zone@{host.Name}").ToHashSet();
        var diff = new FileDiff(File, await LiveState.ReadAsync(context, stop));
        if (diff.Problems.Count > 0)
        {
            throw new PhaseException(
                string.Join("; ", diff.Problems.Select(problem => OnHost(problem.Host, problem.Message)))
            );
        }

        var changes = diff.Changes.FindAll(change => !zones.Contains(change.Key));
        changes.ForEach(change => context.Say(OnHost(change.Host, change.Describe())));
        await LiveState.RecordAsync(context, diff.Claim(), stop);
        if (changes.Exists(change => change.IsSetting))
        {
            var input = new ApiObject();
            var resets = diff.Resets.Select(change => KeyValuePair.Create(change.Key, ""));
            foreach (var (key, value) in File.Values().Concat(resets).Where(value => SectionTable.IsSetting(value.Key)))
            {
                input[key] = zones.Contains(key) ? null : (ApiNode)value;
            }

            await applySettings(input.ToString());
        }

        await LiveState.UpdateAsync(context, diff.SectionUpdates(), stop);
        await LiveState.RecordAsync(context, diff.Result(), stop);
    }

    private static string OnHost(string? host, string text) => host is null ? text : $"{host}: {text}";

    private Dictionary<string, string> Translate(
        SectionField field,
        string? host,
        SortedDictionary<string, string> entries,
        LabStandIns lab
    )
    {
        // A null asks for the default, which is what the lab has without the key.
        var given = entries.Where(entry => entry.Value.Length > 0).ToDictionary();
        var kept = given.Count == 0 ? [] : field.InLab(given, lab).ToDictionary();
        var place = host is null ? "" : $" of {host}";
        if (kept.Except(given).Any())
        {
            var standIns = field.Syntax.IsScalar ? kept[""] : string.Join(", ", kept.Keys);
            _replaced.Add($"{field.Path}{place} by {standIns}");
        }
        else
        {
            _leftOut.AddRange(given.Keys.Except(kept.Keys).Select(entry => field.Label(field.KeyOf(entry)) + place));
        }

        return kept;
    }
}
