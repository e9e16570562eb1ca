using System.Runtime.InteropServices;
using System.Text;
using Trireme.Api;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Images;

namespace Trireme.Cluster.Packaging;

/// <summary>The image of Trireme that is handed to others: the one that clusters make for themselves, named by its version, with time zones and the papers of the system's packages.</summary>
public static class ReleaseImage
{
    /// <summary>Its name.</summary>
    public static string Reference { get; } = "localhost/trireme:" + ProductVersion.Trireme;

    private const string TimeZones = "tzdata";
    private const string ZoneFolder = "/usr/share/zoneinfo/";

    /// <summary>Writes its archive. The same program and the same Debian packages give the same bytes.</summary>
    /// <param name="path">Where the archive goes.</param>
    /// <param name="program">The trireme executable; libraries beside it go along.</param>
    /// <param name="cancellationToken">Ends the work.</param>
    /// <exception cref="IOException">A file cannot be read or the archive not be written.</exception>
    /// <exception cref="PhaseException">A library is of no Debian package, or tzdata is not installed.</exception>
    public static async Task WriteAsync(string path, string program, CancellationToken cancellationToken)
    {
        var image = await TriremeImages.ContentOfAsync(program, cancellationToken);
        List<ImageFile> files = [.. image.Files, .. await ZonesAsync(cancellationToken)];
        List<string> papers = ["/etc/os-release", .. Directory.EnumerateFiles("/usr/share/common-licenses").Order(StringComparer.Ordinal)];
        foreach (var package in (await PackagesOfAsync(image, cancellationToken)).Append(TimeZones))
        {
            // Where scanners look in an image that has no dpkg.
            var name = package.Split(':')[0];
            files.Add(new ImageFile("var/lib/dpkg/status.d/" + name, Encoding.UTF8.GetBytes(await SystemTool.RunAsync("dpkg-query", ["--status", package], cancellationToken))));
            papers.Add($"/usr/share/doc/{name}/copyright");
        }

        foreach (var paper in papers)
        {
            files.Add(new ImageFile(paper.TrimStart('/'), await File.ReadAllBytesAsync(paper, cancellationToken)));
        }

        await using var archive = File.Create(path);
        ImageArchive.Write(archive, RuntimeInformation.ProcessArchitecture, image with { Reference = Reference, Files = files });
    }

    // For the timeZone of CronJobs. Left out: the two further copies of all zones, and the link to this machine's own.
    private static async Task<List<ImageFile>> ZonesAsync(CancellationToken cancellationToken)
    {
        var listed = await SystemTool.RunAsync("dpkg-query", ["--listfiles", TimeZones], cancellationToken);
        var zones = new List<ImageFile>();
        foreach (var path in listed.Split('\n').Where(p => p.StartsWith(ZoneFolder, StringComparison.Ordinal) && File.Exists(p)).Order(StringComparer.Ordinal))
        {
            if (path[ZoneFolder.Length..].Split('/')[0] is not ("posix" or "right" or "localtime"))
            {
                zones.Add(new FileInfo(path).LinkTarget is { } target ? new(path[1..], null, LinkTarget: target) : new(path[1..], await File.ReadAllBytesAsync(path, cancellationToken)));
            }
        }

        return zones;
    }

    // dpkg knows a library below /lib or below /usr/lib, and the loader may have found it by the other way.
    private static async Task<IEnumerable<string>> PackagesOfAsync(ImageContent image, CancellationToken cancellationToken)
    {
        var libraries = image.Files.Where(f => f.Executable && !image.Entrypoint.Contains("/" + f.Path)).Select(f => "*/" + string.Join('/', f.Path.Split('/')[^2..]));
        var owners = await SystemTool.RunAsync("dpkg-query", ["--search", .. libraries], cancellationToken);

        // "libc6:amd64: /lib/...", among lines that begin with "diversion by".
        return owners.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => line.Split(": ")[0]).Where(owner => !owner.Contains(' ', StringComparison.Ordinal))
            .Distinct().Order(StringComparer.Ordinal);
    }
}
