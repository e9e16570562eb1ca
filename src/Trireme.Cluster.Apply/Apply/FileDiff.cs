using Trireme.Cluster.Sections;

namespace Trireme.Cluster.Apply;

/// <summary>A key whose value in the cluster is not the wanted one. Both are canonical.</summary>
internal sealed record KeyChange(string Key, SectionField Field, string From, string To)
{
    /// <summary>Whether an earlier version of the file set the key, and this one does not.</summary>
    public bool WasRemoved { get; init; }

    public bool IsSetting => SectionTable.IsSetting(Key);

    public string? Host => FileKey.HostOf(Key);

    public string Describe() =>
        this switch
        {
            { Field.Syntax.IsScalar: false, From: "" } => $"add {Field.Label(Key)}",
            { Field.Syntax.IsScalar: false, To: "" } => $"remove {Field.Label(Key)}",
            { Field.IsHidden: true } => $"change {Field.Label(Key)}",
            _ => $"change {Field.Label(Key)} from {Field.Print(From)} to {Field.Print(To)}",
        } + Reason;

    public string Reason => WasRemoved ? ", as it is no longer in the file" : "";
}

/// <summary>Compares a file with a cluster, and with what the file set the last time. It is pure.</summary>
internal sealed class FileDiff
{
    // Marks the digest of a value that a run meant to set, and may not have.
    private const char Claimed = '?';

    private readonly ClusterFile _file;
    private readonly string _signerKey;
    private readonly LiveState _live;
    private readonly Dictionary<string, string> _wanted;
    private readonly Dictionary<string, string> _owned;

    /// <param name="file">What is wanted.</param>
    /// <param name="live">What there is.</param>
    /// <param name="keepRemoved">Whether keys that left the file keep their values.</param>
    /// <param name="signer">The fingerprint of the key that signed the release, which always stays trusted.</param>
    public FileDiff(ClusterFile file, LiveState live, bool keepRemoved = false, string? signer = null)
    {
        (_file, _live, _wanted) = (file, live, file.Values());
        _signerKey = TrustSection.Keys.KeyOf(signer ?? "");
        _owned = live.Record is { } record && record.Name == file.Name ? record.Keys : [];
        foreach (var (key, field) in Compared(_wanted.Keys))
        {
            CompareWanted(key, field);
        }

        var replaced = Compared((live.Lost ?? []).Intersect(live.Values.Keys).Where(IsReplaced)).ToList();
        Changes.AddRange(
            replaced.Select(lost => new KeyChange(lost.Key, lost.Field, LiveValue(lost.Key), "") { WasRemoved = true })
        );
        var staying = live.Values.ExceptBy(replaced.Select(lost => lost.Key), value => value.Key).ToDictionary();
        var others = staying.Keys.Except(_wanted.Keys).Except(file.FromCluster).Where(file.Covers);
        foreach (var (key, field) in Compared(others.Where(key => key != _signerKey || _owned.ContainsKey(key))))
        {
            CompareOmitted(key, field, keepRemoved);
        }

        Problems.AddRange(
            SectionTable
                .All.SelectMany(section => section.Refusals(section.PartOf(_wanted), section.PartOf(staying)))
                .Select(refusal => new ApplyFinding(refusal.Host, refusal.Message))
        );
        Problems.AddRange(
            file.FromCluster.Where(key => LiveValue(key).Length == 0)
                .Select(key => new ApplyFinding(
                    null,
                    $"{key} is {{from: cluster}}, but the cluster has no such value: write {{file: PATH}} instead"
                ))
        );
    }

    public List<KeyChange> Changes { get; } = [];

    public List<ApplyDrift> Drift { get; } = [];

    public List<ApplyFinding> Problems { get; } = [];

    /// <summary>The settings that left the file, and the hosts' settings that are null in it.</summary>
    public IEnumerable<KeyChange> Resets =>
        Changes.Where(change => change.IsSetting && (change.WasRemoved || IsInherited(change.Key)));

    /// <summary>The input of <see cref="LiveState.UpdateAsync"/>.</summary>
    public Dictionary<string, string> SectionUpdates() =>
        Changes
            .Where(change => !change.IsSetting)
            .Select(change => KeyValuePair.Create(change.Key, change.To.Length > 0 ? change.To : change.Field.Default))
            .Concat(_wanted.Where(value => SectionTable.Find(value.Key) is { IsOption: true }))
            .ToDictionary();

    /// <summary>The record to store before any change, so that a run that fails halfway forgets no key.</summary>
    public FileRecord Claim() =>
        RecordOf(_owned.Concat(Result().Keys.Select(key => KeyValuePair.Create(key.Key, Claimed + key.Value))));

    /// <summary>The record to store at the end. It keeps what a later run may still have to remove.</summary>
    public FileRecord Result()
    {
        var set = Compared(_wanted.Keys).Select(entry => (entry.Key, Value: entry.Field.Canonical(_wanted[entry.Key])));
        var kept = Compared(_file.FromCluster)
            .Select(entry => (entry.Key, Value: entry.Field.Canonical(LiveValue(entry.Key))));
        var digests = set.Concat(kept).Select(entry => KeyValuePair.Create(entry.Key, FileKey.Digest(entry.Value)));
        return RecordOf(digests.Concat(_owned.Where(entry => IsOfOmittedHost(entry.Key) || entry.Key == _signerKey)));
    }

    private static IEnumerable<(string Key, SectionField Field)> Compared(IEnumerable<string> keys)
    {
        foreach (var key in keys.Order(StringComparer.Ordinal))
        {
            if (SectionTable.Find(key) is { IsOption: false } field)
            {
                yield return (key, field);
            }
        }
    }

    private static bool IsHostSetting(string key) => FileKey.HostOf(key) is not null && SectionTable.IsSetting(key);

    private static string Shown(SectionField field, string value) => field.IsHidden ? "" : $" to {field.Print(value)}";

    private void CompareWanted(string key, SectionField field)
    {
        if (IsInherited(key))
        {
            if (LiveValue(key) is { Length: > 0 } own && field.KeptBecause is null)
            {
                Changes.Add(new(key, field, own, ""));
            }

            return;
        }

        var inEffect = IsHostSetting(key) && LiveValue(key).Length == 0 ? FileKey.WithoutHost(key) : key;
        var (from, to) = (field.Canonical(LiveValue(inEffect)), field.Canonical(_wanted[key]));
        if (from == to)
        {
            return;
        }

        Changes.Add(new(key, field, from, to));
        if (_owned.GetValueOrDefault(key) is [not Claimed, ..] applied && applied != FileKey.Digest(from))
        {
            var what = from.Length == 0 && field.IsHidden ? "removed" : $"changed{Shown(field, from)}";
            Note(DriftKind.Changed, key, $"{field.Label(key)} was {what} outside the file");
        }
    }

    private void CompareOmitted(string key, SectionField field, bool keepRemoved)
    {
        // A host's value may be the built-in default, and still differ from the cluster's.
        var value = IsHostSetting(key) ? LiveValue(key) : field.Canonical(LiveValue(key));
        if (value.Length == 0)
        {
            return;
        }

        var isOwned =
            _owned.GetValueOrDefault(key) is [var mark, .. var digest]
            && (mark != Claimed || digest == FileKey.Digest(field.Canonical(value)));
        if (!isOwned || keepRemoved)
        {
            // Addresses and directories that setup chose for a host are no drift.
            if (!IsHostSetting(key) || field.KeptBecause is null)
            {
                Note(
                    DriftKind.Unmanaged,
                    key,
                    $"{field.Label(key)} is set{Shown(field, value)}, but is not in the file"
                );
            }
        }
        else if (ReasonToKeep(key, field) is { } reason)
        {
            Note(DriftKind.Unmanaged, key, $"{field.Label(key)} is no longer in the file, but stays: {reason}");
        }
        else
        {
            Changes.Add(new(key, field, value, "") { WasRemoved = true });
        }
    }

    private string? ReasonToKeep(string key, SectionField field) =>
        field.KeptBecause switch
        {
            { } reason => reason,
            _ when key == _signerKey => "it signed the release",
            _ when !_file.ResetsRemovedKeys => $"only apiVersion {ClusterFile.CurrentApiVersion} resets removed keys",
            _ => null,
        };

    private bool IsReplaced(string key) =>
        !_wanted.ContainsKey(key)
        && Changes.Exists(change =>
            change.From.Length == 0 && change.Field.Has(key) && change.Host == FileKey.HostOf(key)
        );

    private bool IsInherited(string key) => IsHostSetting(key) && _wanted.GetValueOrDefault(key) is "";

    private bool IsOfOmittedHost(string key) =>
        FileKey.HostOf(key) is { } name && _file.Hosts.All(host => host.Name != name);

    private string LiveValue(string key) => _live.Values.GetValueOrDefault(key, "");

    private void Note(DriftKind kind, string key, string message) =>
        Drift.Add(new(kind, FileKey.HostOf(key), FileKey.WithoutHost(key), message));

    // Of equal keys the first counts.
    private FileRecord RecordOf(IEnumerable<KeyValuePair<string, string>> keys)
    {
        var omitted = (_live.Record?.Access ?? []).Where(entry => IsOfOmittedHost(entry.Key));
        return new(
            _file.Name,
            Sorted(keys),
            Sorted(_file.Access.Where(entry => _file.Covers(entry.Key)).Concat(omitted))
        );

        static Dictionary<string, string> Sorted(IEnumerable<KeyValuePair<string, string>> entries) =>
            entries.DistinctBy(entry => entry.Key).OrderBy(entry => entry.Key, StringComparer.Ordinal).ToDictionary();
    }
}
