using System.Formats.Tar;
using System.IO.Compression;
using System.Text;
using System.Text.RegularExpressions;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Cluster.Diagnostics;
using Trireme.Cluster.Redaction;
using Trireme.Primitives;

namespace Trireme.Cluster.Support;

/// <summary>What a support bundle holds and lacks.</summary>
/// <param name="Files">Number of files.</param>
/// <param name="Missing">The reason for each missing file or machine.</param>
/// <param name="KnewAllSecrets">Whether the cluster's Secrets, ConfigMaps and pods could be read for masking.</param>
public sealed record BundleSummary(int Files, IReadOnlyDictionary<string, string> Missing, bool KnewAllSecrets);

/// <summary>Writes a support bundle. Every file is redacted here, whatever its source.</summary>
internal sealed partial class BundleArchive(KnownSecrets secrets, bool knowsAllSecrets, DateTimeOffset created)
{
    public BundleSummary Write(Stream output, MachineReport content, long maxBytes, CancellationToken deadline)
    {
        using var compressed = new GZipStream(output, CompressionLevel.Optimal, leaveOpen: true);
        using var archive = new TarWriter(compressed);
        var missing = new SortedDictionary<string, string>(content.Missing, StringComparer.Ordinal);
        var count = 0;

        // Smallest first, so that a limit costs the fewest files.
        foreach (var (name, text) in content.Files.OrderBy(file => file.Value.Length))
        {
            if (Add(name, text) is { } problem)
            {
                missing[name] = problem;
            }
        }

        var reasons = new ApiObject();
        foreach (var (name, reason) in missing.ToList())
        {
            reasons.Set(name, missing[name] = Redact(reason));
        }

        var manifest = new ApiObject
        {
            { "version", ProductVersion.Trireme },
            { "created", $"{created:O}" },
            { "knewAllSecrets", knowsAllSecrets },
            { "missing", reasons },
        };
        WriteEntry(archive, "manifest.json", FileRedaction.Apply("manifest.json", manifest.ToString(), text => text));
        return new BundleSummary(count + 1, missing, knowsAllSecrets);

        string? Add(string name, string text)
        {
            // Names come from other machines, and must not lead outside the folder when it is extracted.
            if (!SafeName().IsMatch(name))
            {
                return "invalid file name";
            }

            try
            {
                text = FileRedaction.Apply(name, text, RedactInTime);
            }
            catch (Exception error) when (error is FormatException or OperationCanceledException)
            {
                return error is FormatException ? "not valid JSON" : "out of time: raise --timeout";
            }

            var size = Encoding.UTF8.GetByteCount(text);
            if (size > maxBytes)
            {
                return "over the size limit: raise --max-size";
            }

            WriteEntry(archive, name, text);
            maxBytes -= size;
            count++;
            return null;
        }

        string RedactInTime(string line)
        {
            deadline.ThrowIfCancellationRequested();
            return Redact(line);
        }
    }

    [GeneratedRegex(@"\A[\w:][\w.:-]*(/[\w:][\w.:-]*)*\z")]
    private static partial Regex SafeName();

    private string Redact(string line) =>
        knowsAllSecrets
            ? SecretPatterns.Redact(secrets.Redact(line))
            : SecretPatterns.RedactStrictly(secrets.Redact(line));

    private void WriteEntry(TarWriter archive, string name, string text)
    {
        using var data = new MemoryStream(Encoding.UTF8.GetBytes(text));
        archive.WriteEntry(
            new PaxTarEntry(TarEntryType.RegularFile, $"trireme-support/{name}")
            {
                DataStream = data,
                Mode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
                ModificationTime = created,
            }
        );
    }
}
