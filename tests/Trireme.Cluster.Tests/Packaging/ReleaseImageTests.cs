using System.Formats.Tar;
using System.Text.Json.Nodes;
using Trireme.Cluster.Packaging;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Packaging;

public sealed class ReleaseImageTests
{
    [Fact]
    public async Task The_image_has_time_zones_with_their_papers_but_not_the_zone_of_who_made_it()
    {
        var stop = TestContext.Current.CancellationToken;
        using var temporary = new TempDirectory();
        File.Copy("/bin/true", temporary["trireme"]);
        await ReleaseImage.WriteAsync(temporary["image.tar"], temporary["trireme"], stop);
        await TarFile.ExtractToDirectoryAsync(temporary["image.tar"], temporary.Path, overwriteFiles: false, stop);
        var layer = (string)JsonNode.Parse(await File.ReadAllTextAsync(temporary["manifest.json"], stop))![0]!["Layers"]![0]!;
        await TarFile.ExtractToDirectoryAsync(temporary[layer], Directory.CreateDirectory(temporary["root"]).FullName, overwriteFiles: false, stop);

        // UTC is a link.
        Assert.All(
            ["usr/share/zoneinfo/Europe/Berlin", "usr/share/zoneinfo/UTC", "usr/share/doc/tzdata/copyright"],
            file => Assert.Equal(File.ReadAllBytes("/" + file), File.ReadAllBytes(temporary["root/" + file])));
        Assert.Empty(Directory.GetFileSystemEntries(temporary["root/usr/share/zoneinfo"], "localtime"));
    }
}
