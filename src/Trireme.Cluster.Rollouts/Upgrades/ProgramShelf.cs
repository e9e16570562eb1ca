using System.Security.Cryptography;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Upgrades;

/// <summary>The programs that a machine keeps: <c>DATA-DIR/programs/SHA256/trireme</c>.</summary>
/// <remarks>On a server only root puts one there that no other server has, and machines fetch from servers alone: whoever may give an order chooses among these.</remarks>
/// <param name="directory">The machine's.</param>
public sealed class ProgramShelf(MachineDirectory directory)
{
    /// <summary>No program is larger, in bytes: what is received must not fill a disk.</summary>
    public const long MaxBytes = 512L << 20;

    private const string FileName = "trireme";
    private static readonly TimeSpan s_trialPatience = TimeSpan.FromSeconds(30);

    /// <summary>Where a program is, or would be.</summary>
    public string PathOf(ProgramHash program) => Path.Combine(directory.Programs, program.Digits, FileName);

    public bool Has(ProgramHash program) => File.Exists(PathOf(program));

    /// <summary>The program at a path, if that is one of the shelf's; null for others. It was checked when it came.</summary>
    public ProgramHash? HashOf(string path) => ProgramHash.TryParse(Path.GetFileName(Path.GetDirectoryName(path)), out var program) && PathOf(program) == path ? program : null;

    /// <summary>Takes a program in, as a whole or not at all.</summary>
    /// <param name="program">What it must be.</param>
    /// <param name="content">Its bytes.</param>
    /// <param name="cancellationToken">Gives it up.</param>
    /// <exception cref="PhaseException">It is another program, or none of a sane size.</exception>
    /// <exception cref="IOException">The disk is full or broken.</exception>
    public async Task AddAsync(ProgramHash program, Stream content, CancellationToken cancellationToken)
    {
        var path = PathOf(program);
        PrivateFile.CreateDirectory(directory.Programs);
        using var file = new AtomicFile(path, durable: true, AtomicFile.OwnerOnly | UnixFileMode.UserExecute);
        var found = await CopyAsync(content, file.Stream, cancellationToken);
        if (found != program.Digits)
        {
            throw new PhaseException($"Binary checksum mismatch (expected {program.Short}, got {found[..12]}): it is damaged or was modified in transit");
        }

        file.Commit();
    }

    /// <summary>Takes in the program in a file of this machine, unless it is here.</summary>
    /// <exception cref="IOException">It cannot be read, or the disk is full.</exception>
    public async Task<ProgramHash> AddAsync(string file, CancellationToken cancellationToken)
    {
        var program = ProgramHash.Of(file) ?? throw new IOException($"{file} cannot be read");
        if (!Has(program))
        {
            await using var content = File.OpenRead(file);
            await AddAsync(program, content, cancellationToken);
        }

        return program;
    }

    /// <summary>Starts a program for a moment, to see whether it can run here at all.</summary>
    /// <returns>Why not; null when it can.</returns>
    public async Task<string?> WhyNotAsync(ProgramHash program, TimeProvider time, CancellationToken cancellationToken)
    {
        var result = await new ChildProcess(PathOf(program), ["--version"], s_trialPatience) { Time = time }.RunAsync(cancellationToken);
        var code = result.Outcome == ProcessOutcome.Exited ? $"exit code {result.ExitCode} " : "";
        return result.Succeeded ? null : $"the binary does not run on this machine: {code}{result.Errors.Split('\n')[0]}".TrimEnd();
    }

    /// <summary>Removes all programs but these.</summary>
    public void Keep(IReadOnlyCollection<ProgramHash> programs)
    {
        if (!Directory.Exists(directory.Programs))
        {
            return;
        }

        foreach (var folder in Directory.EnumerateDirectories(directory.Programs).Where(f => !programs.Any(p => p.Digits == Path.GetFileName(f))))
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    private static async Task<string> CopyAsync(Stream from, FileStream to, CancellationToken cancellationToken)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var buffer = new byte[1 << 16];
        for (long total = 0; await from.ReadAsync(buffer, cancellationToken) is > 0 and var read;)
        {
            total += read;
            if (total > MaxBytes)
            {
                throw new PhaseException($"The binary exceeds the size limit of {MaxBytes >> 20} MiB");
            }

            hash.AppendData(buffer, 0, read);
            await to.WriteAsync(buffer.AsMemory(0, read), cancellationToken);
        }

        return Convert.ToHexStringLower(hash.GetHashAndReset());
    }
}
