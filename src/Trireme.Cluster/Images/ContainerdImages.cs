using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Images;

/// <summary>Trireme's own images in a machine's containerd, by its tool <c>ctr</c>.</summary>
/// <param name="run">Runs ctr with these arguments, after those that name the socket and the namespace; exit code and what it said.</param>
/// <param name="flush">Waits until what containerd has written is on the disk.</param>
public sealed class ContainerdImages(Func<IReadOnlyList<string>, CancellationToken, Task<(int Code, string Output)>> run, Action? flush = null)
{
    /// <summary>Containerd's mark of an image that no garbage collection may take: kubelets go by it.</summary>
    private const string Pinned = "io.cri-containerd.pinned=pinned";

    private static readonly string[] s_references = [TriremeImages.PauseReference, TriremeImages.TriremeReference];
    private static readonly TimeSpan s_period = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan s_retryPeriod = TimeSpan.FromSeconds(2);

    /// <param name="ctr">Path of the tool.</param>
    /// <param name="socket">Containerd's socket, in the directory of its data.</param>
    public ContainerdImages(string ctr, string socket)
        : this(
            (arguments, cancellationToken) => RunAsync(ctr, ["--address", socket, "--namespace", "k8s.io", .. arguments], cancellationToken),
            () => PrivateFile.FlushFileSystem(Path.GetDirectoryName(socket)!))
    {
        Socket = socket;
    }

    /// <summary>Containerd's socket, beside which its unfinished imports are found; null leaves those alone.</summary>
    public string? Socket { get; init; }

    /// <summary>Imports the archive and pins what is in it. Null when that succeeded, else what ctr said.</summary>
    public async Task<string?> ImportAsync(string archive, CancellationToken cancellationToken)
    {
        var (code, output) = await RunImportAsync(archive, cancellationToken);
        if (code != 0 && DiscardUnfinishedImports())
        {
            (code, output) = await RunImportAsync(archive, cancellationToken);
        }

        if (code != 0)
        {
            return output.Trim();
        }

        foreach (var reference in s_references)
        {
            // One that the archive does not have is none of ours, and an old ctr may know no labels: an image that is not pinned works all the same.
            _ = await run(["images", "label", reference, Pinned], cancellationToken);
        }

        // containerd syncs its note that an image is there, and not the files: after a power cut they would be empty, and no pod would ever start.
        try
        {
            flush?.Invoke();
            return null;
        }
        catch (IOException e)
        {
            return e.Message;
        }
    }

    /// <summary>Imports the archive when one of its images is missing, as after somebody has tidied up. Null when all are there, else what ctr said.</summary>
    public async Task<string?> EnsureAsync(string archive, CancellationToken cancellationToken)
    {
        var (code, output) = await run(["images", "list", "--quiet"], cancellationToken);
        if (code != 0)
        {
            return output.Trim();
        }

        var present = output.Split('\n', StringSplitOptions.TrimEntries);
        return Array.TrueForAll(s_references, present.Contains) ? null : await ImportAsync(archive, cancellationToken);
    }

    /// <summary>Calls <see cref="EnsureAsync"/> until cancelled: soon again while it fails, as containerd takes its time at the start of a machine.</summary>
    /// <param name="archive">Archive of the images; nothing is done while it is not there.</param>
    /// <param name="time">Clock.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public async Task WatchAsync(string archive, TimeProvider time, CancellationToken cancellationToken)
    {
        while (true)
        {
            var failed = File.Exists(archive) && await EnsureAsync(archive, cancellationToken) is not null;
            await Task.Delay(failed ? s_retryPeriod : s_period, time, cancellationToken);
        }
    }

    private async Task<(int Code, string Output)> RunImportAsync(string archive, CancellationToken cancellationToken)
    {
        // The transfer service takes three times the CPU. ctr 1.6 has neither it nor the flag.
        var (code, output) = await run(["images", "import", "--local", archive], cancellationToken);
        return code != 0 && output.Contains("not defined: -local", StringComparison.Ordinal) ? await run(["images", "import", archive], cancellationToken) : (code, output);
    }

    // containerd resumes an interrupted file by its name in the archive, even from another archive, and ctr cannot abort one.
    private bool DiscardUnfinishedImports()
    {
        var folder = Path.Combine(Path.GetDirectoryName(Socket) ?? "", "root/io.containerd.content.v1.content/ingest");
        try
        {
            var unfinished = Socket is null ? [] : Array.FindAll(Directory.GetDirectories(folder), IsImport);
            Array.ForEach(unfinished, ingest => Directory.Delete(ingest, recursive: true));
            return unfinished.Length > 0;
        }
        catch (IOException)
        {
            return false;
        }

        // NAMESPACE/NUMBER/tar-NAME; pulls have other names.
        static bool IsImport(string ingest) => File.Exists(Path.Combine(ingest, "ref"))
            && File.ReadAllText(Path.Combine(ingest, "ref")).Split('/', 3)[^1].StartsWith("tar-", StringComparison.Ordinal);
    }

    private static async Task<(int Code, string Output)> RunAsync(string ctr, string[] arguments, CancellationToken cancellationToken)
    {
        var result = await new ChildProcess(ctr, arguments, TimeSpan.FromMinutes(10)).RunAsync(cancellationToken);
        return (result.ExitCode, result.Error ?? result.Output);
    }
}
