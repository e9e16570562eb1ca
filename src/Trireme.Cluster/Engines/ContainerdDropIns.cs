using Trireme.Primitives;

namespace Trireme.Cluster.Engines;

/// <summary>Tries the operator's additions to containerd's configuration, and keeps the last that worked.</summary>
/// <remarks>containerd imports copies, so an unchecked edit cannot stop its next start.</remarks>
public sealed class ContainerdDropIns(MachineDirectory directory, EngineChoice engines, TimeProvider time)
{
    private const int MaxBytes = 1 << 20;

    private string Accepted => Path.Combine(directory.Containerd, "accepted.d");

    /// <summary>Why a machine's drop-ins are not in effect; null if they are.</summary>
    public static string? LastRejection(MachineDirectory machine) =>
        File.Exists(RejectionFile(machine)) ? File.ReadAllText(RejectionFile(machine)) : null;

    /// <summary>Puts changed drop-ins into effect.</summary>
    /// <param name="restart">Restarts containerd.</param>
    /// <param name="cancellationToken">Interrupts the trial, which the next call repeats.</param>
    /// <returns>Why they were rejected and the previous ones stay; null if they are in effect.</returns>
    public async Task<string?> ApplyAsync(Func<CancellationToken, Task> restart, CancellationToken cancellationToken)
    {
        if (File.Exists(RejectionFile(directory)))
        {
            File.Delete(RejectionFile(directory));
        }

        var accepted = Read(Accepted);
        var needsRestart = !Read(directory.ContainerdImports).SequenceEqual(accepted);
        try
        {
            var wanted = Read(directory.ContainerdDropIns);
            if (!needsRestart && wanted.SequenceEqual(accepted))
            {
                return null;
            }

            var check = new ContainerdCheck(directory, engines, time);
            Write(directory.ContainerdImports, wanted);
            if (wanted.Count > 0)
            {
                await check.ValidateAsync(cancellationToken);
            }

            needsRestart = true;
            await restart(cancellationToken);
            await check.WaitForCriAsync(cancellationToken);
            Write(Accepted, wanted);
            return null;
        }
        catch (Exception e) when (ExpectedFailure.Is(e) && !cancellationToken.IsCancellationRequested)
        {
            Write(directory.ContainerdImports, accepted);
            if (needsRestart)
            {
                await restart(cancellationToken);
            }

            var rejection = $"the drop-ins in {directory.ContainerdDropIns} were rejected: {e.Message}";
            PrivateFile.Write(RejectionFile(directory), rejection);
            return rejection;
        }
    }

    private static string RejectionFile(MachineDirectory machine) => Path.Combine(machine.Containerd, "rejection");

    private static IEnumerable<string> Files(string folder) =>
        (Directory.Exists(folder) ? Directory.GetFiles(folder, "*.toml") : [])
            .Where(path => !Path.GetFileName(path).StartsWith('.'))
            .Order(StringComparer.Ordinal);

    private static List<(string Name, string Text)> Read(string folder) =>
        [.. Files(folder).Select(path => (Path.GetFileName(path), ReadFile(path)))];

    private static string ReadFile(string path) =>
        EngineManifest.SizeOf(path) switch
        {
            0 => "",
            > MaxBytes => throw new PhaseException($"{Path.GetFileName(path)} is larger than 1 MiB"),
            _ => File.ReadAllText(path),
        };

    private static void Write(string folder, List<(string Name, string Text)> files)
    {
        foreach (var path in Files(folder).Except(files.Select(file => Path.Combine(folder, file.Name))))
        {
            File.Delete(path);
        }

        foreach (var (name, text) in files)
        {
            PrivateFile.Write(Path.Combine(folder, name), text, durable: true);
        }
    }
}
