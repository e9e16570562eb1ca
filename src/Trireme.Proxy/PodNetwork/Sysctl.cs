using System.Globalization;
using Trireme.Component.Resources;

namespace Trireme.Proxy.PodNetwork;

/// <summary>Reads and writes kernel settings, which come and go with their modules and interfaces.</summary>
internal static class Sysctl
{
    /// <summary>The value; null if the setting does not exist or is empty.</summary>
    public static string? Read(string path) => KernelFile.Text(path) is { Length: > 0 } value ? value : null;

    /// <summary>Raises an existing setting that is below a minimum. Returns null on success, else the error.</summary>
    public static string? Raise(string path, long minimum)
    {
        try
        {
            if (long.TryParse(Read(path), CultureInfo.InvariantCulture, out var value) && value < minimum)
            {
                File.WriteAllText(path, minimum.ToString(CultureInfo.InvariantCulture));
            }

            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return e.Message;
        }
    }
}
