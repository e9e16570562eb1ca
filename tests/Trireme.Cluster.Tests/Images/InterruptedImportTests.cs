using System.Diagnostics;
using System.Formats.Tar;
using System.Runtime.InteropServices;
using Trireme.Cluster.Images;
using Trireme.TestKit;
using Trireme.TestKit.Containerd;
using Trireme.TestKit.Engines;

namespace Trireme.Cluster.Tests.Images;

public sealed class InterruptedImportTests
{
    [Fact]
    public async Task An_archive_is_imported_after_another_was_interrupted()
    {
        var token = TestContext.Current.CancellationToken;
        await using var containerd = await ContainerdProcess.StartAsync();
        var ctr = (await TestEngines.GetAsync()).Find("ctr")!;
        var ingests = Path.Combine(containerd.Machine.ContainerdBlobs, "../../ingest");

        // Every archive has an index.json. This one is cut off within it.
        using var first = new MemoryStream();
        await using (var tar = new TarWriter(first, TarEntryFormat.Ustar, leaveOpen: true))
        {
            var entry = new UstarTarEntry(TarEntryType.RegularFile, "index.json")
            {
                DataStream = new MemoryStream(new byte[8 << 20]),
            };
            await tar.WriteEntryAsync(entry, token);
        }

        string[] import = ["-a", containerd.Socket, "-n", "k8s.io", "images", "import", "--local", "-"];
        using (var interrupted = Process.Start(new ProcessStartInfo(ctr, import) { RedirectStandardInput = true })!)
        {
            await interrupted.StandardInput.BaseStream.WriteAsync(first.GetBuffer().AsMemory(0, 4 << 20), token);
            await Eventually.HoldsAsync(
                () =>
                    new DirectoryInfo(ingests)
                        .EnumerateFiles("data", SearchOption.AllDirectories)
                        .Any(data => data.Length > 0),
                "containerd has a part"
            );
            interrupted.Kill();
            await interrupted.WaitForExitAsync(token);
        }

        var archive = Path.Combine(containerd.Directory, "second.tar");
        await using (var second = File.Create(archive))
        {
            ImageArchive.Write(
                second,
                RuntimeInformation.OSArchitecture,
                new ImageContent("localhost/second:1", ["/x"], [new("x", new byte[1])])
            );
        }

        Assert.Null(await new ContainerdImages(ctr, containerd.Socket).ImportAsync(archive, token));
    }
}
