using System.Globalization;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Cluster.Members;

namespace Trireme.Cluster.Sections;

/// <summary>An entry of a host's <c>disks</c>.</summary>
/// <param name="Device">A block device, or null for a file.</param>
/// <param name="Bytes">The size of the file.</param>
/// <param name="File">Its path, or null for one in the data directory.</param>
internal sealed record DiskSpec(string? Device, long Bytes, string? File)
{
    private const long MaxBytes = 1L << 50;
    private const string Forms = "each disk must be {device: PATH}, {size: SIZE} or {size: SIZE, file: PATH}";

    public static FieldSyntax Syntax { get; } =
        new(
            """
            {"type":"array","items":{"type":"object","additionalProperties":false,
            "properties":{"device":{"type":"string"},"size":{"type":["string","integer"]},"file":{"type":"string"}},
            "oneOf":[{"required":["device"]},{"required":["size"]}]}}
            """,
            (node, _) => ParseAll(node),
            entries => new ApiArray(entries.Values.Select(value => ApiNode.Parse(value)))
        );

    // Nodes round a file down to whole MiB.
    private string Size =>
        (Bytes >> 20) % 1024 == 0
            ? string.Create(CultureInfo.InvariantCulture, $"{Bytes >> 30}Gi")
            : string.Create(CultureInfo.InvariantCulture, $"{Bytes >> 20}Mi");

    private string Name => Device ?? (File is null ? $"file of {Size}" : $"{File} of {Size}");

    public static DiskSpec Parse(string json) => Parse(ApiNode.Parse(json));

    /// <summary>Names one host's disks. Equal files are numbered, so that their order does not matter.</summary>
    public static Dictionary<string, string> Entries(IEnumerable<DiskSpec> disks) =>
        disks
            .GroupBy(disk => disk.Name)
            .SelectMany(same =>
                same.Select((disk, index) => (index == 0 ? same.Key : $"{same.Key} ({index + 1})", disk.ToJson()))
            )
            .ToDictionary();

    private static Dictionary<string, string> ParseAll(ApiNode node)
    {
        var disks = (node as ApiArray ?? throw new FormatException("must be a list")).Select(Parse).ToList();
        var paths = disks.Select(disk => disk.Device ?? disk.File).OfType<string>();
        return paths.CountBy(path => path).FirstOrDefault(path => path.Value > 1).Key is { } repeated
            ? throw new FormatException($"{repeated} is listed twice")
            : Entries(disks);
    }

    private static DiskSpec Parse(ApiNode node)
    {
        if (node is ApiObject wiped && wiped.ContainsKey("wipe"))
        {
            throw new FormatException("a file never overwrites data: run 'trireme storage add --wipe' once");
        }

        var fields = node is ApiObject map ? map.Select(field => field.Key).Order(StringComparer.Ordinal) : null;
        return string.Join(' ', fields?.ToArray() ?? []) switch
        {
            "device" => new(PathOf(node["device"]), 0, null),
            "size" => new(null, BytesOf(node["size"]), null),
            "file size" => new(null, BytesOf(node["size"]), PathOf(node["file"])),
            _ => throw new FormatException(Forms),
        };
    }

    private static string PathOf(ApiNode? node) =>
        node?.AsString() is ['/', ..] path && !path.Any(char.IsControl)
            ? path
            : throw new FormatException("the path of a disk must be absolute");

    private static long BytesOf(ApiNode? node) =>
        Quantity.TryParse(node?.AsString() ?? "", out var bytes) && bytes is >= DiskRequest.MinimumBytes and <= MaxBytes
            ? (long)bytes
            : throw new FormatException($"size must be from {DiskRequest.MinimumBytes >> 30}Gi to 1Pi, such as 50Gi");

    private string ToJson()
    {
        var node = new ApiObject();
        node.SetOrRemove("device", Device);
        node.SetOrRemove("size", Device is null ? Size : null);
        node.SetOrRemove("file", File);
        return node.ToString();
    }
}
