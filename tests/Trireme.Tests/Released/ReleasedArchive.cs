using System.Formats.Tar;
using System.IO.Compression;

namespace Trireme.Tests.Released;

/// <summary>The archives that <c>eng/record-release</c> writes.</summary>
internal static class ReleasedArchive
{
    /// <summary>The releases whose archives have a trash, a timeline, ACME state and backups of local volumes.</summary>
    public static TheoryData<string> Since040() => ["0.4.0"];

    public static void Unpack(string release, string archive, string destination)
    {
        var path = Path.Combine(AppContext.BaseDirectory, "Released", release, $"{archive}.tar.gz");
        using var content = new GZipStream(File.OpenRead(path), CompressionMode.Decompress);
        TarFile.ExtractToDirectory(content, destination, overwriteFiles: true);
    }
}
