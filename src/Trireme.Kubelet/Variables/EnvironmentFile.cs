using System.Text.RegularExpressions;
using Trireme.Api.Models.Core.V1;
using Trireme.Component.Files;

namespace Trireme.Kubelet.Variables;

/// <summary>Variables that an earlier container of the pod has written into a volume (<c>fileKeyRef</c>, KEP-3721): lines of <c>NAME='value'</c>, as a shell would read them.</summary>
internal static partial class EnvironmentFile
{
    // The pod decides how large the file is, and the node reads it.
    private const int MaxCharacters = 1 << 20;

    /// <summary>The value; null when an optional one is missing or empty.</summary>
    /// <param name="selector">Which variable of which file.</param>
    /// <param name="volumes">Places of the pod's volumes, by name.</param>
    /// <exception cref="ContainerConfigException">The file or the variable is missing, or the file is no such one or leads out of its volume.</exception>
    public static string? Read(FileKeySelector selector, IReadOnlyDictionary<string, string> volumes)
    {
        var place = volumes.GetValueOrDefault(selector.VolumeName ?? "") ?? throw new ContainerConfigException($"cannot find the volume \"{selector.VolumeName}\" referenced by FileKeyRef");
        try
        {
            using var volume = HeldFile.Open(place);
            using var file = volume.Find(selector.Path ?? "", Way.Any);
            return file is not null && Find(TextOf(file), selector.Key) is { Length: > 0 } value ? value
                : selector.Optional == true ? null
                : throw new ContainerConfigException($"environment variable key \"{selector.Key}\" not found in file \"{selector.Path}\"");
        }
        catch (IOException e)
        {
            throw new ContainerConfigException($"couldn't parse env file \"{selector.Path}\": {e.Message}");
        }
    }

    private static string TextOf(HeldFile file)
    {
        using var reader = new StreamReader(file.OpenRegular());
        var text = new char[reader.BaseStream.Length is <= MaxCharacters and var length ? length : throw new IOException("it is larger than 1 MiB")];
        return new string(text, 0, reader.ReadBlock(text)).Replace("\r\n", "\n", StringComparison.Ordinal);
    }

    private static string? Find(string text, string? key)
    {
        for (var at = 0; at < text.Length;)
        {
            var line = Line().Match(text, at);
            if (line.Groups["name"].Value == key)
            {
                return line.Groups["value"].Value;
            }

            // Only the number: the line may hold a secret.
            at += line.Success ? line.Length : throw new IOException($"line {text.AsSpan(0, at).Count('\n') + 1} is not NAME='value'");
        }

        return null;
    }

    [GeneratedRegex(@"\G(?>[ \t]*)((?<name>[^#=\n][^=\n]*)(?<![ \t])=('(?<value>[^']*)'[ \t]*|[ \t].*))?(#.*)?(\n|\z)")]
    private static partial Regex Line();
}
