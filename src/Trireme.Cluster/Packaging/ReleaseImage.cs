using System.Runtime.InteropServices;
using System.Text;
using Trireme.Api;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Images;

namespace Trireme.Cluster.Packaging;

/// <summary>The image of Trireme that is handed to others: the one that clusters make for themselves, named by its version, with the papers of the system's libraries in it.</summary>
public static class ReleaseImage
{
    /// <summary>Its name.</summary>
    public const string Reference = "localhost/trireme:" + ProductVersion.Trireme;

    /// <summary>Writes its archive. The same program and the same Debian packages give the same bytes.</summary>
    /// <param name="path">Where the archive goes.</param>
    /// <param name="program">The trireme executable; libraries beside it go along.</param>
    /// <param name="cancellationToken">Ends the work.</param>
    /// <exception cref="IOException">A file cannot be read or the archive not be written.</exception>
    /// <exception cref="PhaseException">A library is of no Debian package.</exception>
    public static async Task WriteAsync(string path, string program, CancellationToken cancellationToken)
    {
        var image = await TriremeImages.ContentOfAsync(program, cancellationToken);
        var files = image.Files.ToList();
        List<string> papers = ["/etc/os-release", .. Directory.EnumerateFiles("/usr/share/common-licenses").Order(StringComparer.Ordinal)];
        foreach (var package in await PackagesOfAsync(image, cancellationToken))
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
