namespace Trireme.Ceph;

/// <summary>Notes, in the monitors, of the volumes that are deleted and not yet erased. A full pool accepts them.</summary>
public sealed class DeletedVolumes(CephClient ceph)
{
    private const string Prefix = "trireme/deleted-volumes/";

    /// <summary>The volumes by the names of their former PersistentVolumes.</summary>
    public async Task<Dictionary<string, VolumeHandle>> ListAsync(CancellationToken cancellationToken)
    {
        var notes = await ceph.QueryAsync(new("config-key dump") { ["key"] = Prefix }, cancellationToken);
        var volumes = new Dictionary<string, VolumeHandle>();
        foreach (var note in notes.EnumerateObject())
        {
            if (VolumeHandle.Parse(note.Value.GetString()) is { } volume)
            {
                volumes[note.Name[Prefix.Length..]] = volume;
            }
        }

        return volumes;
    }

    public Task AddAsync(string name, VolumeHandle volume, CancellationToken cancellationToken) =>
        ceph.RunAsync(new("config-key set") { ["key"] = Prefix + name, ["val"] = $"{volume}" }, cancellationToken);

    public Task RemoveAsync(string name, CancellationToken cancellationToken) =>
        ceph.RunAsync(new("config-key rm") { ["key"] = Prefix + name }, cancellationToken);
}
