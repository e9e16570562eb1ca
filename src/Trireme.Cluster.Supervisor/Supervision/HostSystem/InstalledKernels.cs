using System.Text.RegularExpressions;

namespace Trireme.Cluster.Supervision.HostSystem;

/// <summary>Finds a kernel that waits for a reboot. Debian says so only with <c>unattended-upgrades</c>.</summary>
internal static partial class InstalledKernels
{
    private const string Prefix = "vmlinuz-";

    /// <summary>The newest release in a directory that is newer than the running one and of its flavour.</summary>
    public static string? FindNewer(string directory, string running)
    {
        try
        {
            return Directory
                .EnumerateFiles(directory, Prefix + "*")
                .Select(path => Path.GetFileName(path)[Prefix.Length..])
                .Where(release => FlavourOf(release) == FlavourOf(running))
                .Where(release => string.CompareOrdinal(Sortable(release), Sortable(running)) > 0)
                .MaxBy(Sortable, StringComparer.Ordinal);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    // What follows the version, such as "cloud-amd64" or "generic".
    private static string FlavourOf(string release) => Flavour().Match(release).Value;

    private static string Sortable(string release) =>
        string.Join(' ', Digits().Matches(release[..^FlavourOf(release).Length]).Select(n => n.Value.PadLeft(12, '0')));

    [GeneratedRegex(@"-[a-z].*\z|\z")]
    private static partial Regex Flavour();

    [GeneratedRegex("[0-9]+")]
    private static partial Regex Digits();
}
