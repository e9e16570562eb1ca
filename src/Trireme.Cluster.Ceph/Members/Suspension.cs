using System.Text.Json;
using Trireme.Ceph;

namespace Trireme.Cluster.Members;

/// <summary>The last time that an OSD was kept down. It is stored in Ceph, where the next leader finds it.</summary>
/// <param name="Disk">The OSD's UUID.</param>
/// <param name="Fault">Why.</param>
/// <param name="Since">When it began.</param>
/// <param name="Minutes">How long it lasts.</param>
/// <param name="UpFrom">The OSD's last start before it.</param>
internal sealed record Suspension(Guid Disk, OsdFault Fault, DateTimeOffset Since, int Minutes, long UpFrom)
{
    public const string KeyPrefix = "trireme/suspended-osds/";
    public const string Flag = "noup";
    private const int MaxMinutes = 32;

    /// <summary>From then on, a flag on the OSD is the operator's own.</summary>
    public bool HasEnded { get; init; }

    /// <summary>Lasts twice as long as a recent one. From ten minutes on, Ceph rebuilds the copies elsewhere.</summary>
    public static Suspension Begin(OsdEntry osd, OsdFault fault, DateTimeOffset now)
    {
        var minutes = osd.Suspension is { } last && now - last.Since < TimeSpan.FromHours(1) ? last.Minutes * 2 : 1;
        return new(osd.Uuid, fault, now, Math.Clamp(minutes, 1, MaxMinutes), osd.UpFrom);
    }

    /// <summary>Null for a damaged record, which must not stop the leader's other work.</summary>
    public static Suspension? Parse(string json)
    {
        try
        {
            return JsonSerializer.Deserialize(json, MembersJson.Default.Suspension);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    public static CephCommand SetFlag(int osd, bool isSet) =>
        new(isSet ? "osd set-group" : "osd unset-group") { ["flags"] = Flag, ["who"] = CephCommand.List($"osd.{osd}") };

    public CephCommand Store() =>
        new("config-key set")
        {
            ["key"] = $"{KeyPrefix}{Disk}",
            ["val"] = JsonSerializer.Serialize(this, MembersJson.Default.Suspension),
        };
}

/// <summary>The names are the reasons of the Node condition StorageProblem.</summary>
internal enum OsdFault
{
    LinkBroken,
    OsdHung,
    OsdFlapping,
    OsdDown,
    Slow,
}
